using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace config</c> commands, which show and change the saved settings and work without a running peer.</summary>
internal static class ConfigCommand
{
    public static Command Create() =>
        new("config", "Show and change the peer's saved settings. 'hyperspace start --help' describes them.") { Get(), Set(), Unset() };

    /// <summary>Returns the values that the next start would use, including the values that a cluster shares.</summary>
    /// <exception cref="CommandException">The settings cannot be read.</exception>
    public static async Task<List<SettingValue>> ReadAsync(string data, IReadOnlyList<Setting> wanted, CancellationToken cancellationToken)
    {
        var settings = new Settings(data);
        settings.Warnings.ForEach(Console.Error.WriteLine);
        var stored = wanted.Any(setting => setting.ReadShared is not null) ? await UpdateClusterAsync(data, [], cancellationToken) : null;
        return [.. wanted.Select(s => s.ReadShared is not null && stored?.GetValueOrDefault(s.Name) is { } text ? new(text, "cluster") : settings[s])];
    }

    /// <summary>Saves a value, or removes it if <paramref name="text"/> is null. A setting that a cluster shares also changes in the database.</summary>
    /// <exception cref="CommandException">The value is invalid or cannot be saved.</exception>
    public static async Task ChangeAsync(string data, Setting setting, string? text, CancellationToken cancellationToken)
    {
        var value = text is null ? null : setting.CreateValue(text, setting.Name);
        var options = setting.Apply(new PeerOptions { DataDirectory = data }, value ?? setting.DefaultValue);
        ConfigurationFile.Update(data, file => file.Set(setting, value?.Text));
        var settings = new Settings(data);
        var saved = settings.File.Get(setting).Text;
        var shared =
            setting == PeerSettings.Chains ? ClusterSettings.Read(options)[setting.Name]
            : setting.ReadShared is null ? null
            : saved;
        if (shared is not null && await UpdateClusterAsync(data, new() { [setting.Name] = shared }, cancellationToken) is not null)
        {
            await Console.Error.WriteLineAsync("Saved for the cluster. Restart the leader to apply the change to all processes.");
        }
        else if (File.Exists(Path.Combine(data, PeerLocation.UrlFileName)))
        {
            await Console.Error.WriteLineAsync("The running peer keeps its current value until you restart it.");
        }

        if (settings[setting].Text != saved)
        {
            await Console.Error.WriteLineAsync($"Warning: {setting.Variable} overrides this value. Remove the variable before you start the peer.");
        }
    }

    private static Command Get()
    {
        var name = CreateNameArgument(ArgumentArity.ZeroOrOne);
        return new Command("get", "Show the value for the next start. Without a name, validates and lists all settings with their sources.")
        {
            name,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                var wanted = parsed.GetValue(name) is { } one ? [PeerSettings.Get(one)] : PeerSettings.All;
                var values = await ReadAsync(data, wanted, cancellationToken);
                _ = wanted is [var only] ? only.Apply(new PeerOptions { DataDirectory = data }, values[0]) : new Settings(data).Read().Options;
                JsonArray rows = [.. wanted.Zip(values, Describe)];
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine((rows.Count == 1 ? rows[0]! : rows).ToJsonString(JsonText.Plain));
                    return 0;
                }

                foreach (var row in rows)
                {
                    Console.Out.WriteLine(Print.EscapeLine(rows.Count == 1 ? $"{row!["value"]}" : $"{row!["name"], -26} {row["value"], -12} {row["source"]}"));
                }

                return 0;
            }
        );
    }

    private static Command Set()
    {
        var name = CreateNameArgument(ArgumentArity.ExactlyOne);
        var value = new Argument<string>("VALUE") { Description = "The value. Separate list items with commas. Use - to read a secret from standard input." };
        return new Command("set", "Save a setting. It applies from the next start.") { name, value }.WithHandler(
            (parsed, cancellationToken) =>
            {
                var text = parsed.GetValue(value) is "-" ? Console.In.ReadLine() : parsed.GetValue(value);
                return string.IsNullOrWhiteSpace(text)
                    ? throw CommandException.Usage("The value is empty. To restore the default, run 'hyperspace config unset NAME'.")
                    : ChangeAndPrintAsync(parsed, PeerSettings.Get(parsed.GetValue(name)!), text, cancellationToken);
            }
        );
    }

    private static Command Unset()
    {
        var name = CreateNameArgument(ArgumentArity.ExactlyOne);
        return new Command("unset", "Remove a saved setting. Its default applies from the next start.") { name }.WithHandler(
            (parsed, cancellationToken) => ChangeAndPrintAsync(parsed, PeerSettings.Get(parsed.GetValue(name)!), null, cancellationToken)
        );
    }

    private static Argument<string?> CreateNameArgument(ArgumentArity arity)
    {
        var name = new Argument<string?>("NAME") { Description = "An option of 'hyperspace start' without its dashes, such as daily-limit.", Arity = arity };
        name.CompletionSources.Add(_ => PeerSettings.All.Select(setting => setting.Name));
        return name;
    }

    private static async Task<int> ChangeAndPrintAsync(ParseResult parsed, Setting setting, string? text, CancellationToken cancellationToken)
    {
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        await ChangeAsync(data, setting, text, cancellationToken);
        Print.Fields(Describe(setting, ConfigurationFile.Read(data).Get(setting)), parsed.GetValue(CommonOptions.Json));
        return 0;
    }

    private static JsonObject Describe(Setting setting, SettingValue value) =>
        new()
        {
            ["name"] = setting.Name,
            ["value"] = PasswordRedactor.Redact(value.Text),
            ["source"] = value.Source,
        };

    /// <summary>Stores changes in the cluster's database and returns all of its settings. Returns null if the peer has not run in a cluster.</summary>
    private static async Task<IReadOnlyDictionary<string, string>?> UpdateClusterAsync(
        string data,
        Dictionary<string, string> changes,
        CancellationToken cancellationToken
    )
    {
        if (!File.Exists(Path.Combine(data, DatabaseOptions.MarkerFileName)))
        {
            return null;
        }

        var database = new Settings(data).ReadDatabase();
        if (database is null)
        {
            await Console.Error.WriteLineAsync("Warning: only the local file was used. To include a cluster, set HYPERSPACE_DATABASE and HYPERSPACE_CLUSTER.");
        }

        try
        {
            return database?.Cluster is null ? null : await SettingsTable.MergeAsync(database.Url, changes, overwrite: true, cancellationToken);
        }
        catch (DatabaseException e)
        {
            throw new CommandException(changes.Count == 0 ? e.Message : $"The setting was saved for this process, but not for the cluster. {e.Message}");
        }
    }
}
