using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace cluster settings</c> command, which shows and changes the <see cref="ClusterSettings"/> in the database.</summary>
internal static class ClusterSettingsCommand
{
    public static Command Create()
    {
        var start = new StartOptions();
        var command = new Command("settings", "Show the settings that all processes share. Pass options to change them, then restart the leader.");
        var shared = start.All.IntersectBy([.. ClusterSettings.Names, "database"], Settings.GetSettingName).ToList();
        shared.ForEach(command.Add);
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var options = start.Read(parsed).Options;
                var database = options.Database
                    ?? throw CommandException.Usage(
                        "No database is configured. Specify one with --database, HYPERSPACE_DATABASE or 'database' in config.json."
                    );

                // Values from the environment or config.json must not overwrite the cluster's.
                var given = shared.Where(option => parsed.GetResult(option) is { Implicit: false }).Select(Settings.GetSettingName);
                var changes = ClusterSettings.Read(options).IntersectBy(given, setting => setting.Key).ToDictionary();
                try
                {
                    var stored = await SettingsTable.MergeAsync(database.Url, changes, overwrite: true, cancellationToken);
                    Print.Fields(
                        new JsonObject(stored.Select(s => KeyValuePair.Create(s.Key, (JsonNode?)Format(s.Value)))),
                        parsed.GetValue(CommonOptions.Json)
                    );
                }
                catch (DatabaseException e)
                {
                    throw new CommandException(e.Message);
                }

                if (changes.Count > 0)
                {
                    await Console.Error.WriteLineAsync("Saved. Restart the leader to apply the change to all processes.");
                }

                return 0;
            }
        );
    }

    /// <summary>Converts a stored value to the form that its option accepts.</summary>
    internal static string Format(string stored) =>
        stored.Contains(':', StringComparison.Ordinal) && TimeSpan.TryParseExact(stored, "c", CultureInfo.InvariantCulture, out var duration)
            ? DepositCommandOptions.FormatDuration(duration)
            : stored;
}
