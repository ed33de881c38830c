# Publishes the number of active customers in each country.
id: customer-counts
defaults: {retries: 2}
nodes:
  dump:
    effects: pure
    output: text
    run: |
      file=$(mktemp)
      sqlite3 "$WORLD/crm.db" 'SELECT country FROM customers WHERE active' > "$file"
      sleep 0.1
      echo "$file"
  count:
    effects: pure
    args: {FILE: {$ref: dump}}
    outputs: [counts.txt]
    run: |
      sort "$FILE" > sorted.txt
      uniq -c sorted.txt > counts.txt
  publish:
    effects: idempotent
    inputs: [count]
    run: |
      next="$WORLD/reports/.countries.$ANTFARM_FENCE"
      while read -r customers country; do echo "$country,$customers"; done < counts.txt > "$next"
      mv "$next" "$WORLD/reports/countries.csv"
