# A step that is not safe to repeat. From this directory, with sqlite3 installed:
#   antfarm chaos sales.yaml --allow-shell --reset 'rm -f sales.db' --check ./check.sh --yes
# To fix it, give the table a key: (id PRIMARY KEY ON CONFLICT REPLACE, cents)
id: sales
nodes:
  load:
    pin: db-host # where the database file is
    run: |
      sqlite3 sales.db "CREATE TABLE IF NOT EXISTS sales (id, cents)"
      sqlite3 sales.db "INSERT INTO sales VALUES (1, 1200), (2, 450)"
