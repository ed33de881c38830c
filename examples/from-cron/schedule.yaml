# Replaces a line of a crontab. See docs/migrate.md.
#
#   antfarm dev --allow-shell
#   antfarm schedule apply examples/from-cron/schedule.yaml
#   antfarm schedule trigger export
#   antfarm schedule show export
id: export
cron: "30 2 * * *"
timezone: Europe/Berlin
graph: export.yaml
