# Merges count/*/counts.txt into words.txt, and prints the totals as JSON.
set -eu
export LC_ALL=C
mkdir -p count # absent if no file matched
find count -type f -exec cat {} + |
    awk '{ sums[$2] += $1 } END { for (word in sums) print sums[word], word }' | sort -k1,1nr -k2 > words.txt
awk -v files="$(find count -type f | wc -l)" '
    { words += $1 } END { printf "{\"files\": %d, \"words\": %d}\n", files, words }' words.txt
