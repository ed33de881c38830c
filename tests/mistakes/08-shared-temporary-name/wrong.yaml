# Publishes a partner's product feed and its checksum.
id: partner-feed
defaults: {retries: 2}
nodes:
  export:
    effects: pure
    outputs: [stock.csv]
    run: sqlite3 -csv "$WORLD/shop.db" 'SELECT sku, units FROM stock ORDER BY sku' > stock.csv
  feed:
    inputs: [export]
    graph:
      nodes:
        upload:
          effects: idempotent
          inputs: [export]
          run: |
            next="$WORLD/partner/.feed.tmp"
            echo sku,units > "$next"
            while read -r row; do
              echo "$row" >> "$next"
              sleep 0.05
            done < stock.csv
            mv "$next" "$WORLD/partner/feed.csv"
        checksum:
          effects: idempotent
          after: [upload]
          run: |
            cd "$WORLD/partner"
            sha256sum feed.csv > ".sum.$ANTFARM_FENCE"
            mv ".sum.$ANTFARM_FENCE" feed.sha256
