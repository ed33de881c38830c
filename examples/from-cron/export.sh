echo "day,orders"
echo "$1,17"
