using System.CommandLine;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Background;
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
        new("config", "Show and change the peer's saved settings. 'hyperspace config get' lists them all.") { Get(), Set(), Unset() };

    /// <summary>Creates <c>hyperspace network</c>, which shows or saves the network mode.</summary>
    public static Command Network()
    {
        var mode = new Argument<string?>("MODE") { Description = $"{PeerSettings.Network.Help}.", Arity = ArgumentArity.ZeroOrOne };
        mode.CompletionSources.Add(SettingTypes.NetworkModes.Choices);
        return new Command("network", "Join or leave the public network. The mode applies from the next start. Omit it to show it.") { mode }.Runs(async cli =>
        {
            if (cli.Get(mode) is { } selected)
            {
                await ChangeAsync(cli.Data, PeerSettings.Network, selected, cli.Token);
            }

            var value = (await ReadAsync(cli.Data, [PeerSettings.Network], cli.Token))[0];
            var notice = new NetworkNotice(cli.Data).Describe(SettingTypes.NetworkModes.Parse(value));
            var summary = $"The network mode for the next start is '{value.Text}' (source: {value.Source}).";
            await cli.ReportAsync(new { mode = value.Text.ToLowerInvariant(), value.Source }, notice.Prepend(summary));
        });
    }

    /// <summary>Returns the values that the next start would use, including the values that a cluster shares.</summary>
    /// <exception cref="CommandException">The settings cannot be read.</exception>
    public static async Task<List<SettingValue>> ReadAsync(string data, IReadOnlyList<Setting> wanted, CancellationToken cancellationToken)
    {
        var settings = new Settings(data);
        Print.Notices(settings.Warnings);
        IReadOnlyDictionary<string, string>? stored = null;
        if (wanted.Any(setting => setting.ReadShared is not null))
        {
            stored = await UpdateClusterAsync(data, [], cancellationToken);
        }

        return [.. wanted.Select(GetValue)];

        SettingValue GetValue(Setting setting)
        {
            var shared = setting.ReadShared is null ? null : stored?.GetValueOrDefault(setting.Name);
            return shared is null ? settings[setting] : new SettingValue(shared, "cluster");
        }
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
        var shared = setting.ReadShared is null ? null : saved;
        if (setting == PeerSettings.Chains)
        {
            shared = ClusterSettings.Read(options)[setting.Name];
        }

        IReadOnlyDictionary<string, string>? clusterValues = null;
        if (shared is not null)
        {
            clusterValues = await UpdateClusterAsync(data, new() { [setting.Name] = shared }, cancellationToken);
        }

        if (clusterValues is not null)
        {
            Print.Notices("Saved for the cluster. Restart the leader to apply the change to all processes.");
        }
        else if (File.Exists(Path.Combine(data, PeerLocation.UrlFileName)))
        {
            Print.Notices("The running peer keeps its current value until you run 'hyperspace restart'.");
        }

        Print.Notices(ModelKeys.FindAmbiguity(settings.ReadModels()));
        if (settings[setting].Text != saved)
        {
            Print.Notices($"Warning: {setting.Variable} overrides this value. Remove the variable before you start the peer.");
        }
    }

    private static Command Get()
    {
        var name = CreateNameArgument(ArgumentArity.ZeroOrOne);
        return new Command("get", "Show the value for the next start. Without a name, validates and lists all settings with their sources.") { name }.Runs(
            cli => GetAsync(cli, cli.Get(name))
        );
    }

    private static async Task GetAsync(CommandContext cli, string? name)
    {
        var wanted = name is null ? PeerSettings.All : [PeerSettings.Get(name)];
        var values = await ReadAsync(cli.Data, wanted, cli.Token);
        if (wanted is [var only])
        {
            only.Apply(new PeerOptions { DataDirectory = cli.Data }, values[0]);
        }
        else
        {
            SavedVariables.Load(cli.Data);
            new Settings(cli.Data).Read();
        }

        var rows = wanted.Zip(values, Describe).ToList();
        if (rows is [var single])
        {
            await cli.PrintAsync(single, row => Print.Verbatim(Print.EscapeLine(row.Value)));
            return;
        }

        await cli.PrintAsync(rows, PrintAll);
    }

    private static void PrintAll(List<Row> rows) => Print.Rows(rows.ConvertAll(ToField));

    private static Field ToField(Row row)
    {
        var value = row.Value is "" ? "-" : row.Value;
        var source = row.Source is "default" ? "" : $" (from {row.Source})";
        return new Field(row.Name, value + source);
    }

    private static Command Set()
    {
        var name = CreateNameArgument(ArgumentArity.ExactlyOne);
        var value = new Argument<string>("VALUE") { Description = "The value. Separate list items with commas. Use - to read a secret from standard input." };
        const string Help = "Save a setting. It applies from the next start. Most settings are also options, which 'hyperspace start --help-all' describes.";
        return new Command("set", Help) { name, value }.Runs(cli =>
        {
            var text = cli.Get(value) is "-" ? UserFile.ReadInputLine() : cli.Get(value);
            if (string.IsNullOrWhiteSpace(text))
            {
                throw CommandException.Usage("The value is empty. To restore the default, run 'hyperspace config unset NAME'.");
            }

            return ChangeAndPrintAsync(cli, PeerSettings.Get(cli.Get(name)!), text);
        });
    }

    private static Command Unset()
    {
        var name = CreateNameArgument(ArgumentArity.ExactlyOne);
        return new Command("unset", "Remove a saved setting. Its default applies from the next start.") { name }.Runs(cli =>
            ChangeAndPrintAsync(cli, PeerSettings.Get(cli.Get(name)!), null)
        );
    }

    private static Argument<string?> CreateNameArgument(ArgumentArity arity)
    {
        var name = new Argument<string?>("NAME") { Description = "The setting's name, such as daily-limit.", Arity = arity };
        name.CompletionSources.Add(_ => PeerSettings.All.Select(setting => setting.Name));
        return name;
    }

    private static async Task ChangeAndPrintAsync(CommandContext cli, Setting setting, string? text)
    {
        await ChangeAsync(cli.Data, setting, text, cli.Token);
        await cli.PrintAsync(Describe(setting, ConfigurationFile.Read(cli.Data).Get(setting)), Print.Fields);
    }

    private static Row Describe(Setting setting, SettingValue value)
    {
        var isDatabaseUrl = setting == PeerSettings.Database && value.Text.Length > 0;
        return new(setting.Name, isDatabaseUrl ? DatabaseUrl.Redact(value.Text) : PasswordRedactor.Redact(value.Text), value.Source);
    }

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
            Print.Notices("Warning: only the local file was used. To include a cluster, set HYPERSPACE_DATABASE and HYPERSPACE_CLUSTER.");
        }

        if (database?.Cluster is null)
        {
            return null;
        }

        try
        {
            return await SettingsTable.MergeAsync(database.Url, changes, overwrite: true, cancellationToken);
        }
        catch (DatabaseException e)
        {
            throw new CommandException(changes.Count == 0 ? e.Message : $"The setting was saved for this process, but not for the cluster. {e.Message}");
        }
    }

    private sealed record Row(string Name, string Value, string Source);
}
