using System.CommandLine;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Common.Logging;

namespace Hyperspace.Host.Cli.Options;

/// <summary>
/// Resolves and saves the settings of one start. Precedence: command line, environment, <c>config.json</c>, default. A variable or an automatic start can come
/// from a forgotten script or client configuration, so neither can loosen a value that the user saved.
/// </summary>
internal sealed class Settings
{
    private static readonly string[] InboundSettings = ["relay", "wss-port", "cluster"];

    private readonly string _directory;
    private readonly bool _isAutomatic;
    private readonly Dictionary<Setting, SettingValue> _given = [];
    private bool _isSaved;

    /// <summary>Reads the settings of a data directory.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="options">The values on the command line.</param>
    /// <param name="isAutomatic">Whether a program starts the peer, not the user.</param>
    /// <param name="environment">Returns a variable's value (default: from the environment of this process).</param>
    /// <exception cref="CommandException">The file or a value is invalid.</exception>
    public Settings(
        string dataDirectory,
        IReadOnlyDictionary<Setting, string>? options = null,
        bool isAutomatic = false,
        Func<string, string?>? environment = null
    )
    {
        _directory = dataDirectory;
        _isAutomatic = isAutomatic;
        File = ConfigurationFile.Read(dataDirectory);
        environment ??= Terminal.GetVariable;
        foreach (var setting in PeerSettings.All)
        {
            var value = FindGivenValue(setting, options, environment);
            if (value is null)
            {
                continue;
            }

            // Editing a variable and starting the peer by hand changes a value that came from that variable.
            var isProtected = isAutomatic || File.IsExplicit(setting);
            var mayLoosen = setting.IsDeployment || IsExplicit(setting, value) || !isProtected;
            if (!mayLoosen && File.Find(setting) is { } saved && setting.MayLoosen(value, saved))
            {
                Warnings.Add($"Warning: {value.Source} is ignored, because it could loosen a saved setting. Run 'hyperspace config set {setting.Name} VALUE'.");
            }
            else
            {
                _given[setting] = value;
            }
        }
    }

    /// <summary>The settings that were saved when this object was created.</summary>
    public ConfigurationFile File { get; }

    /// <summary>A message for each ignored variable or option.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>The path of the wallet's password file, or null if none is configured.</summary>
    public string? PasswordFile => this[PeerSettings.PasswordFile].Text is { Length: > 0 } file ? file : null;

    /// <summary>Whether an option or a variable differs from the saved settings.</summary>
    public bool HasUnsavedValues => _given.Any(given => given.Value.Text != File.Get(given.Key).Text);

    /// <summary>The effective value of a setting.</summary>
    public SettingValue this[Setting setting]
    {
        get
        {
            if (setting == PeerSettings.Listen && !IsSelected(setting))
            {
                return setting.DefaultValue with { Text = GetDefaultListen(PeerOptions.DefaultPort) };
            }

            return _given.GetValueOrDefault(setting) ?? File.Get(setting);
        }
    }

    /// <summary>Reads the settings for a command that has their options.</summary>
    /// <exception cref="CommandException">The file or a value is invalid.</exception>
    public static Settings For(ParseResult parsed, bool isAutomatic = false) =>
        new(parsed.GetValue(CommonOptions.Data)!.FullName, SettingOptions.Read(parsed), isAutomatic);

    /// <summary>Returns whether a setting has a value other than by default.</summary>
    public bool IsSelected(Setting setting) => _given.ContainsKey(setting) || File.Find(setting) is not null;

    /// <summary>
    /// Returns the default listen addresses for a port. A user who turns the network off expects no open port, unless another setting invites other machines.
    /// </summary>
    public string GetDefaultListen(int port)
    {
        var isOff = IsSelected(PeerSettings.Network) && SettingTypes.Is(this[PeerSettings.Network], SettingTypes.Off);
        var invitesOthers =
            Array.Exists(InboundSettings, name => this[PeerSettings.Get(name)].Text.Length > 0)
            || SettingTypes.Is(this[PeerSettings.Get("profile")], "relay")
            || (this[PeerSettings.Get("mdns")] is { Text.Length: > 0 } mdns && SettingTypes.AllowFlag.Parse(mdns));
        return isOff && !invitesOthers ? $"/ip4/127.0.0.1/tcp/{port}" : PeerOptions.GetWildcardListen(port);
    }

    /// <summary>Validates all settings, and returns the peer's options and API port.</summary>
    /// <param name="replaceDefault">Returns another default for a setting, or null to keep its default.</param>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public (PeerOptions Options, int ApiPort) Read(Func<Setting, string?>? replaceDefault = null)
    {
        var tools = new LocalToolOptions { Folders = LocalToolsOption.WorkingFolder is { } folder ? [folder] : [] };
        var options = new PeerOptions
        {
            DataDirectory = _directory,
            LocalTools = tools,
            SkillFolders = KnownClients.GetSkillFolders(UserEnvironment.Current),
        };
        foreach (var setting in PeerSettings.All)
        {
            options = setting.Apply(options, Get(setting));
        }

        options = options with { Database = ReadDatabase(), Stripe = ReadStripe(), Learning = ModelKeys.Assign(options.Learning) };
        var apiPort = (int)SettingTypes.Port.Parse(Get(PeerSettings.ApiPort));
        return (options, apiPort);

        SettingValue Get(Setting setting)
        {
            var replacement = IsSelected(setting) ? null : replaceDefault?.Invoke(setting);
            return replacement is null ? this[setting] : new SettingValue(replacement, setting.Option);
        }
    }

    /// <summary>Returns the options that name a model at a URL, without keys. Invalid values are left to the peer's start, which reports them.</summary>
    public LearningOptions ReadModels()
    {
        return new()
        {
            Planner = Read("planner"),
            ReflectionModel = Read("reflection-model"),
            Embedder = Read("embedder"),
        };

        ModelEndpoint? Read(string name) => ModelEndpointOption.Parse(this[PeerSettings.Get(name)].Text, out _);
    }

    /// <summary>Returns the log settings.</summary>
    public LogSettings ReadLog()
    {
        var log = this[PeerSettings.Log];
        var level = LogSettings.ParseLevel((log.Text, log.Source));
        var isJson = SettingTypes.Is(this[PeerSettings.LogFormat], "json");
        return new LogSettings(level, isJson);
    }

    /// <summary>Returns the database options, or null if no database is configured.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public DatabaseOptions? ReadDatabase()
    {
        var cluster = this[PeerSettings.Cluster];
        var listen = this[PeerSettings.ClusterListen];
        var url = SettingTypes.PostgresUrl.Parse(this[PeerSettings.Database]);
        var clusterName = SettingTypes.ClusterName.Parse(cluster);
        if (clusterName is "")
        {
            if (listen.Text.Length > 0)
            {
                throw listen.Error("this setting requires a cluster. Specify a cluster name with --cluster.");
            }

            return url is null ? null : new DatabaseOptions(url);
        }

        if (url is null)
        {
            throw cluster.Error("a cluster requires a shared database. Specify one with --database postgres://USER:PASSWORD@HOST/NAME.");
        }

        return new DatabaseOptions(url, clusterName)
        {
            Listen = listen.Text is "" ? ClusterAddress.FromDatabaseRoute(url) : SettingTypes.HostAndPort.Parse(listen),
        };
    }

    /// <summary>Saves the limits that loosen nothing. Call this method before starting the peer, so that they last even if the start fails.</summary>
    /// <exception cref="CommandException">The file cannot be written.</exception>
    public void SaveLimits() => Save((setting, value, current) => setting.Type.Rank is not null && !setting.MayLoosen(value, current));

    /// <summary>Saves the remaining values after the user has started the peer, except those that another command has changed in the meantime.</summary>
    /// <exception cref="CommandException">The file cannot be written.</exception>
    public void SaveAll()
    {
        // A cluster process becomes ready at each election.
        if (!_isAutomatic && !_isSaved)
        {
            Save((setting, _, current) => current == File.Get(setting));
            _isSaved = true;
        }
    }

    private static SettingValue? FindGivenValue(Setting setting, IReadOnlyDictionary<Setting, string>? options, Func<string, string?> environment)
    {
        if (options?.GetValueOrDefault(setting) is { } option)
        {
            return setting.CreateValue(option, setting.Option);
        }

        return environment(setting.Variable) is { Length: > 0 } variable ? setting.CreateValue(variable, setting.Variable) : null;
    }

    private bool IsExplicit(Setting setting, SettingValue value) => !_isAutomatic && value.Source == setting.Option;

    private void Save(Func<Setting, SettingValue, SettingValue, bool> shouldSave) => ConfigurationFile.Update(_directory, file =>
        {
            foreach (var (setting, value) in _given)
            {
                var isExplicit = IsExplicit(setting, value);
                var isSavable = isExplicit || !setting.IsDeployment;
                if (isSavable && shouldSave(setting, value, file.Get(setting)))
                {
                    file.Set(setting, value.Text, isExplicit);
                }
            }
        });

    private StripeOptions? ReadStripe() =>
        (this[PeerSettings.StripeKey].Text, this[PeerSettings.StripeCard].Text) switch
        {
            ("", "") => null,
            ("", _) => throw CommandException.Usage("--stripe-key is missing. Specify a secret key (sk_live_…) or a restricted key (rk_live_…)."),
            (_, "") => throw CommandException.Usage("--stripe-payment-method is missing. Specify the ID (pm_…) of a card in your Stripe account."),
            var (key, card) => new StripeOptions(key, card, SettingTypes.SecureOrigin.Parse(this[PeerSettings.StripeUrl]) ?? new Uri(StripeOptions.DefaultUrl)),
        };
}
