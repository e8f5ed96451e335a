# A GitHub Actions job whose coding agent receives the team's lessons. Other CI systems run the same commands.
# The job joins as a read-only guest, so it takes no seat and needs no cleanup. If no member is online, it continues without lessons.
# Create the secret once: hyperspace circle invite team --guest 6h --expires 90d
on: workflow_dispatch
jobs:
  agent:
    runs-on: ubuntu-latest
    env:
      HYPERSPACE_DOWNLOAD_URL: ${{ vars.HYPERSPACE_DOWNLOAD_URL }}
    steps:
      - uses: actions/checkout@v4
      # Install your coding agent here, so that setup finds it.
      - run: curl -fsSL "$HYPERSPACE_DOWNLOAD_URL/install.sh" | sh
      - run: test -n "$HYPERSPACE_TICKET" && ~/.local/bin/hyperspace setup --yes --no-import
        env:
          HYPERSPACE_TICKET: ${{ secrets.HYPERSPACE_TICKET }}
      # Run your coding agent here.
