# Prints each word of standard input once, after its number of occurrences.
set -eu
export LC_ALL=C
tr 'A-Z' 'a-z' | tr -cs 'a-z0-9' '\n' | sed '/^$/d' | sort | uniq -c
