# boot NAME SITE ROOT FOLDER…: the first process of a host. What it changes is seen by no other.
name=$1 site=$2 root=$3
shift 3
mount --make-rprivate /
mount --bind "$site/srv" /srv
for folder in "$@"; do mount --bind "$root/$folder" "/$folder"; done
# What is installed stays in memory: to write it for every host would hold up the syncs of queens for half a second.
mount -t tmpfs programs /mnt
cp /usr/local/bin/* /mnt
mount --move /mnt /usr/local/bin
hostname "$name"
echo up
exec cat # until the test ends, however it ends
