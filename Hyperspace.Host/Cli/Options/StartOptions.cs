using System.CommandLine;
using System.Globalization;
using System.Net;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Defines and reads the <c>start</c> options that configure a peer. See <see cref="Settings"/> for the precedence of setting sources.</summary>
internal sealed class StartOptions
{
    private const long Megabyte = 1_000_000;

    private static readonly string DefaultListen = PeerOptions.GetWildcardListen(PeerOptions.DefaultPort);

    private readonly Option<string?> _apiPort = new("--api-port")
    {
        Description = $"The port of the local API on 127.0.0.1, or 0 for any free port (default: {PeerOptions.DefaultApiPort}). [env: HYPERSPACE_API_PORT]",
    };

    private readonly Option<string?> _name = new("--name")
    {
        Description = "The display name that the members of your circles see (default: the host name). [env: HYPERSPACE_NAME]",
    };

    private readonly Option<string?> _share = new("--share")
    {
        Description =
            "The data about runs that strangers receive: 'none', 'outlines' without any text, or 'public' for whole runs and lessons "
            + "(default: outlines). [env: HYPERSPACE_SHARE]",
    };

    private readonly Option<string[]> _listen = new("--listen")
    {
        Description =
            $"A multiaddr to listen on. Can be repeated (default: port {PeerOptions.DefaultPort} on IPv4 and IPv6). [env: HYPERSPACE_LISTEN, comma-separated]",
    };

    private readonly Option<string?> _wssPort = new("--wss-port")
    {
        Description = "An additional port, usually 443, that serves WebSocket over TLS to peers behind a proxy (default: none). [env: HYPERSPACE_WSS_PORT]",
    };

    private readonly Option<string[]> _bootstrap = new("--bootstrap")
    {
        Description = "The multiaddr of a bootstrap peer, including /p2p/…. Can be repeated (default: none). [env: HYPERSPACE_BOOTSTRAP, comma-separated]",
    };

    private readonly Option<string?> _network = new(NetworkConsent.OptionName)
    {
        Description =
            "The network mode: 'public' to find and serve any peer, 'circles' to serve only your circles, or 'off' to use only the addresses that you "
            + "supply. The mode is saved for later starts (default: public, or off for the data directory of an older version). [env: HYPERSPACE_NETWORK]",
    };

    private readonly Option<string[]> _publicBootstrap = new("--public-bootstrap")
    {
        Description =
            "The multiaddr of a bootstrap node of the public DHT. Can be repeated (default: a built-in list). "
            + "[env: HYPERSPACE_PUBLIC_BOOTSTRAP, comma-separated]",
    };

    private readonly Option<string?> _profile = new("--profile")
    {
        Description =
            "The peer's role: 'full', 'light' for a client that offers nothing, or 'relay' to also forward connections to peers that cannot be "
            + "dialed (default: full). [env: HYPERSPACE_PROFILE]",
    };

    private readonly Option<string[]> _relay = new("--relay")
    {
        Description =
            "The multiaddr of a relay, including /p2p/…, for peers that cannot dial this peer directly. Can be repeated (default: automatic). "
            + "[env: HYPERSPACE_RELAY, comma-separated]",
    };

    private readonly Option<bool> _mdns = new("--mdns")
    {
        Description =
            "Discover peers and advertise this peer on the local network with multicast DNS. Pass '--mdns false' to disable it "
            + "(default: on, unless the network is off or the peer listens only on loopback).",
    };

    private readonly Option<bool> _noPortMapping = new("--no-port-mapping")
    {
        Description = "Do not ask the router to forward a port to this peer (default: ask with PCP, NAT-PMP and UPnP, unless the network is off).",
    };

    private readonly Option<string?> _maxTraffic = new("--max-traffic")
    {
        Description =
            "The cap on background traffic per day, sent and received, such as 50MB or 2GB, or 'unlimited'. Searches, calls, payments and circles are never "
            + "blocked (default: 50MB, 5GB while publicly reachable, unlimited outside the public network). [env: HYPERSPACE_MAX_TRAFFIC]",
    };
    private readonly Option<string?> _maxCredit = new("--max-credit")
    {
        Description = "The maximum credit, in USDC, for each circle member or trusted peer (default: 10). [env: HYPERSPACE_MAX_CREDIT]",
    };

    private readonly Option<string?> _strangerCredit = new("--stranger-credit")
    {
        Description = "The credit per day, in USDC, for all strangers together (default: 1). [env: HYPERSPACE_STRANGER_CREDIT]",
    };

    private readonly Option<string?> _strangerCalls = new("--stranger-calls")
    {
        Description = "The number of calls per day to free tools and workers for all strangers together (default: 1000). [env: HYPERSPACE_STRANGER_CALLS]",
    };

    private readonly Option<string?> _dailyLimit = new("--daily-limit")
    {
        Description = "The maximum amount, in USDC, that this peer pays per day over all interfaces (default: 5). [env: HYPERSPACE_DAILY_LIMIT]",
    };

    private readonly Option<string?> _strangerNotes = new("--stranger-notes")
    {
        Description =
            $"The disk space, in MB, for the notes of all strangers together (default: {StrangerLimits.MaxNoteBytes / Megabyte}). "
            + "[env: HYPERSPACE_STRANGER_NOTES]",
    };

    private readonly Option<bool> _noRefunds = new("--no-refunds")
    {
        Description = "Do not refund calls whose tool failed (default: refund them, up to a limit per payer).",
    };

    private readonly Option<string?> _chains = new("--chains")
    {
        Description = $"The file that lists the chains to settle on (default: {ChainsFile.Name} in the data directory, if it exists). [env: HYPERSPACE_CHAINS]",
    };

    private readonly Option<string?> _passwordFile = new("--wallet-password-file")
    {
        Description = "The file that contains the password of an encrypted wallet key. [env: HYPERSPACE_WALLET_PASSWORD_FILE]",
        HelpName = "file",
    };

    private readonly Option<bool> _modelStrangers = new("--model-strangers")
    {
        Description =
            "Allow prompts to be sent to models that strangers sell (default: only to your own models, circle members and trusted peers). "
            + "[env: HYPERSPACE_MODEL_STRANGERS, true or false]",
    };

    private readonly Option<string?> _modelMaxPrice = new("--model-max-price")
    {
        Description = "The maximum price of a model, in USDC per million input or output tokens (default: 50). [env: HYPERSPACE_MODEL_MAX_PRICE]",
    };

    private readonly Option<string?> _modelChecks = new("--model-checks")
    {
        Description =
            "The fraction of chat requests, from 0 to 1, after which the seller's model is compared with a trusted seller's. "
            + "Checks are paid (default: 0). [env: HYPERSPACE_MODEL_CHECKS]",
    };

    private readonly StripeOption _stripe = new();
    private readonly ModelEndpointOption _reflector = new(
        "--reflector",
        "REFLECTOR",
        "The language model that derives lessons from this peer's runs. "
            + "Without a model, the peer derives lessons by comparing runs and counting their outcomes."
    );

    private readonly ModelEndpointOption _planner = new(
        "--planner",
        "PLANNER",
        "The model that plans tasks on request. Without a model, callers must supply their own plans."
    );

    private readonly RelayLimitOptions _relayLimits = new();
    private readonly PayCommandOptions _pay = new();
    private readonly EmbedderOption _embedder = new();
    private readonly MatrixOption _matrix = new();
    private readonly LocalToolsOption _localTools = new();
    private readonly Option<string?> _akka = new("--akka-listen")
    {
        Description =
            "Accept connections from your other Akka.NET actor systems at HOST:PORT, the address they use for this machine. "
            + "Grant access with 'hyperspace akka allow' (default: off). [env: HYPERSPACE_AKKA_LISTEN]",
    };

    private readonly DepositCommandOptions _deposits = new();
    private readonly RetentionCommandOptions _retention = new();
    private readonly DatabaseOption _database = new();
    private readonly LogOptions _log = new();

    /// <summary>Creates a new set of options. Option instances cannot be shared between commands.</summary>
    public StartOptions()
    {
        _profile.CompletionSources.Add("full", "light", "relay");
        _network.CompletionSources.Add("public", "circles", "off");
        _share.CompletionSources.Add("none", "outlines", "public");
    }

    /// <summary>All peer options, to add to a command.</summary>
    public IEnumerable<Option> All =>
        [
            _apiPort,
            _name,
            _share,
            _listen,
            _wssPort,
            _network,
            _bootstrap,
            _publicBootstrap,
            _profile,
            _relay,
            _mdns,
            _noPortMapping,
            _maxTraffic,
            _relayLimits.Budget,
            _relayLimits.Reservations,
            _relayLimits.ReservationsPerIp,
            _relayLimits.Circuits,
            _relayLimits.Bytes,
            _relayLimits.Seconds,
            _dailyLimit,
            .. _deposits.All,
            _maxCredit,
            _strangerCredit,
            _strangerCalls,
            _strangerNotes,
            _noRefunds,
            _chains,
            _passwordFile,
            _stripe.Key,
            _stripe.PaymentMethod,
            _stripe.Url,
            _modelStrangers,
            _modelMaxPrice,
            _modelChecks,
            _reflector.Option,
            _planner.Option,
            _embedder.Option,
            _matrix.Option,
            _localTools.Selection,
            _localTools.Folders,
            _localTools.Search,
            _akka,
            .. _retention.All,
            _database.Url,
            _database.Cluster,
            _database.Listen,
            _log.Level,
            _log.Format,
            .. _pay.All,
        ];

    /// <summary>Reads the peer's configuration and API port.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public (PeerOptions Options, int ApiPort) Read(ParseResult parsed)
    {
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        var chainsFile = Settings.Resolve(parsed, _chains, "CHAINS", "").Text is { Length: > 0 } file ? Path.GetFullPath(file) : null;
        var options = new PeerOptions
        {
            DataDirectory = data,
            DisplayName = Settings.Resolve(parsed, _name, "NAME", Environment.MachineName).Text,
            Share = ParseShare(Settings.Resolve(parsed, _share, "SHARE", "outlines")),
            Database = _database.Read(parsed),
            Remote = ParseEndpoint(Settings.Resolve(parsed, _akka, "AKKA_LISTEN", "")),
            Listen = AddWssListeners(
                ParseAddresses(Settings.Resolve(parsed, _listen, "LISTEN", DefaultListen)),
                Settings.Resolve(parsed, _wssPort, "WSS_PORT", "")
            ),
            Bootstrap = ParseAddresses(Settings.Resolve(parsed, _bootstrap, "BOOTSTRAP", "")),
            Network = NetworkConsent.Parse(Settings.Resolve(parsed, _network, "NETWORK", new NetworkConsent(data).ReadDefault())),
            PublicBootstrap = ParseAddresses(Settings.Resolve(parsed, _publicBootstrap, "PUBLIC_BOOTSTRAP", "")) is { Count: > 0 } nodes ? nodes : null,
            Profile = ParseProfile(Settings.Resolve(parsed, _profile, "PROFILE", "full")),
            Relays = ParseAddressesWithPeerIds(Settings.Resolve(parsed, _relay, "RELAY", "")),
            RelayService = _relayLimits.Read(parsed),
            RelayBudget = _relayLimits.ReadBudget(parsed),
            MaxTraffic = ParseTraffic(Settings.Resolve(parsed, _maxTraffic, "MAX_TRAFFIC", "")),
            Mdns = Settings.GetFlag(parsed, _mdns),
            PortMapping = !Settings.IsSet(parsed, _noPortMapping),
            Pay = _pay.Read(parsed),
            LocalTools = _localTools.Read(parsed),
            Learning = new LearningOptions
            {
                Reflector = _reflector.Read(parsed),
                Planner = _planner.Read(parsed),
                Embedder = _embedder.Read(parsed),
            },
            Matrix = _matrix.Read(parsed),
            MaxCreditMicro = ParseMicroUsdc(Settings.Resolve(parsed, _maxCredit, "MAX_CREDIT", "10")),
            StrangerCreditMicro = ParseMicroUsdc(Settings.Resolve(parsed, _strangerCredit, "STRANGER_CREDIT", "1")),
            StrangerCalls = ParseCalls(Settings.Resolve(parsed, _strangerCalls, "STRANGER_CALLS", "1000")),
            DailyLimitMicro = ParseMicroUsdc(Settings.Resolve(parsed, _dailyLimit, "DAILY_LIMIT", "5")),
            Memory = new MemoryOptions { MaxStrangerBytes = ParseMegabytes(Settings.Resolve(parsed, _strangerNotes, "STRANGER_NOTES", "")) },
            RefundsFailedCalls = !Settings.IsSet(parsed, _noRefunds),
            Chains = ChainsFile.Read(chainsFile, data),
            ChainsFile = chainsFile,
            Stripe = _stripe.Read(parsed),
            Models = new ModelOptions
            {
                AllowsStrangers = Settings.IsSet(parsed, _modelStrangers, "MODEL_STRANGERS"),
                MaxPriceMicro = ParseMicroUsdc(Settings.Resolve(parsed, _modelMaxPrice, "MODEL_MAX_PRICE", "50")),
                CheckRate = ParseFraction(Settings.Resolve(parsed, _modelChecks, "MODEL_CHECKS", "0")),
            },
            Deposits = _deposits.Read(parsed),
            Retention = _retention.Read(parsed),
        };
        return (options, ParsePort(Settings.Resolve(parsed, _apiPort, "API_PORT", $"{PeerOptions.DefaultApiPort}")));
    }

    /// <summary>Returns whether the network mode comes from a setting or a saved choice instead of the default. Call <see cref="Read"/> first.</summary>
    public bool IsNetworkSelected(ParseResult parsed) =>
        Settings.For(parsed).Used.Any(setting => setting.Name == Settings.GetSettingName(_network) && setting.Source != Settings.DefaultSource);

    /// <summary>Returns the path of the wallet's password file, or null if none is configured.</summary>
    public string? ReadPasswordFile(ParseResult parsed) =>
        Settings.Resolve(parsed, _passwordFile, "WALLET_PASSWORD_FILE", "").Text is { Length: > 0 } file ? file : null;

    /// <summary>Reads the peer's log settings.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public LogSettings ReadLog(ParseResult parsed) => _log.Read(parsed);

    /// <summary>Parses a local HOST:PORT endpoint, or returns null if the setting is empty.</summary>
    /// <exception cref="CommandException">The value is not a valid endpoint.</exception>
    public static ClusterEndpoint? ParseEndpoint((string Text, string Source) setting) =>
        setting.Text.Length == 0 ? null
        : setting.Text.LastIndexOf(':') is > 0 and var colon
        && Uri.CheckHostName(setting.Text[..colon]) is UriHostNameType.Dns or UriHostNameType.IPv4
        && ushort.TryParse(setting.Text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            ? new ClusterEndpoint(setting.Text[..colon], port)
        : throw CommandException.Usage($"{setting.Source}: invalid address '{setting.Text}'. Specify HOST:PORT, such as 10.0.0.7:7423.");

    private static int ParsePort((string Text, string Source) setting) =>
        int.TryParse(setting.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port <= IPEndPoint.MaxPort
            ? port
            : throw CommandException.Usage($"{setting.Source}: invalid port '{setting.Text}'. Specify an integer from 0 to {IPEndPoint.MaxPort}.");

    /// <summary>Adds a TLS WebSocket listener on each IP address that the peer listens on, so that a loopback-only peer stays on loopback.</summary>
    internal static List<Multiaddr> AddWssListeners(List<Multiaddr> listen, (string Text, string Source) port) =>
        port.Text.Length == 0
            ? listen
            :
            [
                .. listen.Union(
                    listen
                        .Where(address => address.Components is [{ Protocol: "ip4" or "ip6" }, ..] && !address.IsRelayed)
                        .Select(address => Multiaddr.Parse($"/{address.Components[0].Protocol}/{address.Components[0].Value}/tcp/{ParsePort(port)}/tls/ws"))
                ),
            ];

    private static long? ParseMegabytes((string Text, string Source) setting) =>
        setting.Text.Length == 0 ? null
        : int.TryParse(setting.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var megabytes) ? megabytes * Megabyte
        : throw CommandException.Usage($"{setting.Source}: invalid size '{setting.Text}'. Specify a whole number of megabytes, such as 500.");

    private static long? ParseTraffic((string Text, string Source) setting) =>
        setting.Text.Length == 0 ? null
        : setting.Text.Equals("unlimited", StringComparison.OrdinalIgnoreCase) ? long.MaxValue
        : ByteSize.Parse(setting.Text)
            ?? throw CommandException.Usage($"{setting.Source}: invalid size '{setting.Text}'. Specify a size per day, such as 50MB or 2GB, or unlimited.");

    private static PeerProfile ParseProfile((string Text, string Source) setting) =>
        setting.Text.ToLowerInvariant() switch
        {
            "full" => PeerProfile.Full,
            "light" => PeerProfile.Light,
            "relay" => PeerProfile.Relay,
            _ => throw CommandException.Usage($"{setting.Source}: invalid profile '{setting.Text}'. Specify full, light or relay."),
        };

    private static ShareMode ParseShare((string Text, string Source) setting) =>
        setting.Text.ToLowerInvariant() switch
        {
            "none" => ShareMode.None,
            "outlines" => ShareMode.Outlines,
            "public" => ShareMode.Public,
            _ => throw CommandException.Usage($"{setting.Source}: invalid value '{setting.Text}'. Specify none, outlines or public."),
        };

    private static double ParseFraction((string Text, string Source) setting) =>
        double.TryParse(setting.Text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var fraction) && fraction is >= 0 and <= 1
            ? fraction
            : throw CommandException.Usage($"{setting.Source}: invalid fraction '{setting.Text}'. Specify a number from 0 to 1, such as 0.05.");

    private static ulong ParseCalls((string Text, string Source) setting) =>
        long.TryParse(setting.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var calls)
            ? (ulong)calls
            : throw CommandException.Usage($"{setting.Source}: invalid number of calls '{setting.Text}'. Specify an integer of 0 or more.");

    /// <summary>Parses a setting in USDC, and returns micro-units.</summary>
    internal static ulong ParseMicroUsdc((string Text, string Source) setting) =>
        Amount.TryParse(setting.Text, Currency.Usdc, out var max, out var error) ? max.MicroUnits : throw CommandException.Usage($"{setting.Source}: {error}");

    private static List<Multiaddr> ParseAddresses((string Text, string Source) setting) =>
        [
            .. setting
                .Text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .Select(t =>
                    Multiaddr.TryParse(t, out var address)
                        ? address
                        : throw CommandException.Usage($"{setting.Source}: invalid multiaddr '{t}'. Specify an address such as /ip4/127.0.0.1/tcp/7421.")
                ),
        ];

    private static List<Multiaddr> ParseAddressesWithPeerIds((string Text, string Source) setting) =>
        ParseAddresses(setting) is var addresses && addresses.Find(a => a.PeerId is null) is { } withoutPeerId
            ? throw CommandException.Usage($"{setting.Source}: '{withoutPeerId}' has no peer ID. Append /p2p/PEER_ID to the address.")
            : addresses;
}
