# Adds the day's meter readings to the monthly file and mails its size.
id: meter-readings
defaults: {retries: 2}
nodes:
  convert:
    effects: pure
    outputs: [day.csv]
    run: |
      tail -n +2 "$WORLD/meters/2026-12-02.txt" > rows.txt
      tr ';' , < rows.txt > day.csv
  merge:
    effects: guarded
    inputs: [convert]
    output: text
    run: |
      month="$WORLD/share/2026-12.csv"
      sleep 0.1
      cat day.csv >> "$month"
      wc -l < "$month"
  mail:
    effects: irrevocable
    args: {ROWS: {$ref: merge}}
    run: echo "December has $ROWS readings" >> "$WORLD/outbox"
