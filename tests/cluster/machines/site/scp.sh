#!/bin/sh
# scp -r FILE... root@HOST:FOLDER: stands for scp. The files go below the folder that stands for that host's root.
set -eu
for target; do :; done
target=${target#root@}
for file; do
  case $file in -r | root@*) ;; *) cp -r "$file" "$SITE/${target%%:*}${target#*:}" ;; esac
done
