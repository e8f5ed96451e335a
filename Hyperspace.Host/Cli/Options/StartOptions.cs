using System.CommandLine;
using System.Globalization;
using System.Net;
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
    private static readonly string DefaultListen = $"/ip4/0.0.0.0/tcp/{PeerOptions.DefaultPort}";

    private readonly Option<string?> _apiPort = new("--api-port")
    {
        Description = $"The port of the local API on 127.0.0.1, or 0 for any free port (default: {PeerOptions.DefaultApiPort}). [env: HYPERSPACE_API_PORT]",
    };

    private readonly Option<string[]> _listen = new("--listen")
    {
        Description = $"A multiaddr to listen on. Can be repeated (default: {DefaultListen}). [env: HYPERSPACE_LISTEN, comma-separated]",
    };

    private readonly Option<string[]> _bootstrap = new("--bootstrap")
    {
        Description = "The multiaddr of a bootstrap peer, including /p2p/…. Can be repeated (default: none). [env: HYPERSPACE_BOOTSTRAP, comma-separated]",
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
            "The multiaddr of a relay, including /p2p/…, for peers that cannot dial this peer directly. Can be repeated (default: none). "
                + "[env: HYPERSPACE_RELAY, comma-separated]",
    };

    private readonly Option<bool> _mdns = new("--mdns") { Description = "Discover peers and advertise this peer on the local network with multicast DNS." };

    private readonly Option<string?> _credit = new("--max-credit")
    {
        Description = "The maximum deposit, in USDC, to accept from a payer on credit (default: 10). [env: HYPERSPACE_MAX_CREDIT]",
    };

    private readonly Option<bool> _keep = new("--no-refunds")
    {
        Description = "Do not refund calls whose tool failed. By default, failed calls are refunded up to a limit per payer.",
    };

    private readonly Option<string?> _chains = new("--chains")
    {
        Description =
            $"The file that lists the chains to settle on (default: {ChainsFile.Name} in the data directory, if it exists). [env: HYPERSPACE_CHAINS]",
    };

    private readonly StripeOption _stripe = new();
    private readonly ModelEndpointOption _reflector = new(
        "--reflector",
        "REFLECTOR",
        "The model that derives lessons from this peer's runs. Without a model, lessons come from comparing and counting runs."
    );

    private readonly ModelEndpointOption _planner = new("--planner", "PLANNER", "The model that plans tasks on request. Without a model, callers must supply their own plans.");

    private readonly RelayLimitOptions _limits = new();
    private readonly PayCommandOptions _pay = new();
    private readonly EmbedderOption _embedder = new();
    private readonly LocalToolsOption _local = new();
    private readonly Option<string?> _akka = new("--akka-listen")
    {
        Description =
            "Accept connections from your other Akka.NET actor systems at HOST:PORT, the address they use for this machine. "
                + "Grant access with 'hyperspace akka allow' (default: off). [env: HYPERSPACE_AKKA_LISTEN]",
    };

    private readonly DatabaseOption _database = new();
    private readonly LogOptions _log = new();

    /// <summary>Creates a new set of options. Option instances cannot be shared between commands.</summary>
    public StartOptions() => _profile.CompletionSources.Add("full", "light", "relay");

    /// <summary>All peer options, to add to a command.</summary>
    public IEnumerable<Option> All =>
        [
            _apiPort,
            _listen,
            _bootstrap,
            _profile,
            _relay,
            _mdns,
            _limits.Reservations,
            _limits.ReservationsPerIp,
            _limits.Circuits,
            _limits.Bytes,
            _limits.Seconds,
            _credit,
            _keep,
            _chains,
            _stripe.Key,
            _stripe.PaymentMethod,
            _stripe.Url,
            _reflector.Option,
            _planner.Option,
            _embedder.Option,
            _local.Which,
            _local.Folders,
            _local.Search,
            _akka,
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
        var options = new PeerOptions
        {
            DataDirectory = data,
            Database = _database.Read(parsed),
            Remote = EndpointOf(Settings.Given(parsed, _akka, "AKKA_LISTEN", "")),
            Listen = Addresses(Settings.Given(parsed, _listen, "LISTEN", DefaultListen)),
            Bootstrap = Addresses(Settings.Given(parsed, _bootstrap, "BOOTSTRAP", "")),
            Profile = ProfileOf(Settings.Given(parsed, _profile, "PROFILE", "full")),
            Relays = WithPeers(Settings.Given(parsed, _relay, "RELAY", "")),
            RelayService = _limits.Read(parsed),
            Mdns = Settings.IsSet(parsed, _mdns),
            Pay = _pay.Read(parsed),
            LocalTools = _local.Read(parsed),
            Learning = new LearningOptions
            {
                Reflector = _reflector.Read(parsed),
                Planner = _planner.Read(parsed),
                Embedder = _embedder.Read(parsed),
            },
            MaxCreditMicro = CreditOf(Settings.Given(parsed, _credit, "MAX_CREDIT", "10")),
            RefundsFailedCalls = !Settings.IsSet(parsed, _keep),
            Chains = ChainsFile.Read(Settings.Given(parsed, _chains, "CHAINS", "").Text is { Length: > 0 } file ? file : null, data),
            Stripe = _stripe.Read(parsed),
        };
        return (options, PortOf(Settings.Given(parsed, _apiPort, "API_PORT", $"{PeerOptions.DefaultApiPort}")));
    }

    /// <summary>Reads the peer's log settings.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public LogSettings ReadLog(ParseResult parsed) => _log.Read(parsed);

    /// <summary>Parses a local HOST:PORT endpoint, or returns null if the setting is empty.</summary>
    /// <exception cref="CommandException">The value is not a valid endpoint.</exception>
    public static ClusterEndpoint? EndpointOf((string Text, string Source) given) =>
        given.Text.Length == 0 ? null
        : given.Text.LastIndexOf(':') is > 0 and var colon
        && Uri.CheckHostName(given.Text[..colon]) is UriHostNameType.Dns or UriHostNameType.IPv4
        && ushort.TryParse(given.Text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            ? new ClusterEndpoint(given.Text[..colon], port)
        : throw CommandException.Usage($"{given.Source}: invalid address '{given.Text}'. Specify HOST:PORT, such as 10.0.0.7:7423.");

    private static int PortOf((string Text, string Source) given) =>
        int.TryParse(given.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port <= IPEndPoint.MaxPort
            ? port
            : throw CommandException.Usage($"{given.Source}: invalid port '{given.Text}'. Specify an integer from 0 to {IPEndPoint.MaxPort}.");

    private static PeerProfile ProfileOf((string Text, string Source) given) =>
        given.Text.ToLowerInvariant() switch
        {
            "full" => PeerProfile.Full,
            "light" => PeerProfile.Light,
            "relay" => PeerProfile.Relay,
            _ => throw CommandException.Usage($"{given.Source}: invalid profile '{given.Text}'. Specify full, light or relay."),
        };

    private static ulong CreditOf((string Text, string Source) given) =>
        Amount.TryParse(given.Text, Currency.Usdc, out var max, out var error) ? max.MicroUnits : throw CommandException.Usage($"{given.Source}: {error}");

    private static List<Multiaddr> Addresses((string Text, string Source) given) =>
        [
            .. given
                .Text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .Select(t =>
                    Multiaddr.TryParse(t, out var address)
                        ? address
                        : throw CommandException.Usage($"{given.Source}: invalid multiaddr '{t}'. Specify an address such as /ip4/127.0.0.1/tcp/7421.")
                ),
        ];

    private static List<Multiaddr> WithPeers((string Text, string Source) given) =>
        Addresses(given) is var addresses && addresses.Find(a => a.PeerId is null) is { } nameless
            ? throw CommandException.Usage($"{given.Source}: '{nameless}' has no peer ID. Append /p2p/PEER_ID to the address.")
            : addresses;
}
