#!/bin/sh
total=$(sqlite3 sales.db 'SELECT sum(cents) FROM sales')
echo "the total is $total"
test "$total" = 1650
