# Runs report.yaml at 02:30 in Berlin on every night.
#
#   antfarm check examples/schedules/nightly.yaml
#   antfarm schedule apply examples/schedules/nightly.yaml
#   antfarm schedule trigger nightly
#   antfarm schedule show nightly
id: nightly
cron: "30 2 * * *"
timezone: Europe/Berlin
overlap: queue
catch_up: all
params: {region: eu}
graph: report.yaml
