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

/// <summary>The options of <c>start</c> that say what peer it is, and how they are read: see <see cref="Settings"/> for what comes first.</summary>
internal sealed class StartOptions
{
    private static readonly string DefaultListen = $"/ip4/0.0.0.0/tcp/{PeerOptions.DefaultPort}";

    private readonly Option<string?> _apiPort = new("--api-port")
    {
        Description = $"Port of the local API on 127.0.0.1; 0 picks a free one (environment: HYPERSPACE_API_PORT; default {PeerOptions.DefaultApiPort}).",
    };

    private readonly Option<string[]> _listen = new("--listen")
    {
        Description = $"Multiaddr to listen on; may be repeated (environment: HYPERSPACE_LISTEN, separated by commas; default {DefaultListen}).",
    };

    private readonly Option<string[]> _bootstrap = new("--bootstrap")
    {
        Description = "Multiaddr with /p2p/… of a peer to join through; may be repeated (environment: HYPERSPACE_BOOTSTRAP, separated by commas).",
    };

    private readonly Option<string?> _profile = new("--profile")
    {
        Description =
            "full, light: a client that offers nothing, or relay: it also leads others to peers that cannot be dialled "
            + "(environment: HYPERSPACE_PROFILE; default full).",
    };

    private readonly Option<string[]> _relay = new("--relay")
    {
        Description =
            "Multiaddr with /p2p/… of a relay through which others reach this peer unless they can dial it; "
            + "may be repeated (environment: HYPERSPACE_RELAY, separated by commas).",
    };

    private readonly Option<bool> _mdns = new("--mdns") { Description = "Find the peers of the local network by multicast DNS, and be found." };

    private readonly Option<string?> _credit = new("--max-credit")
    {
        Description = "Largest deposit in USDC that is accepted from a payer on trust (environment: HYPERSPACE_MAX_CREDIT; default 10).",
    };

    private readonly Option<bool> _keep = new("--no-refunds")
    {
        Description = "Keep the price of calls whose tool failed. Without it they are given back, within limits for each payer.",
    };

    private readonly Option<string?> _chains = new("--chains")
    {
        Description =
            $"File that describes the chains to settle on (environment: HYPERSPACE_CHAINS; default {ChainsFile.Name} in the data directory, if it is there).",
    };

    private readonly StripeOption _stripe = new();
    private readonly ModelEndpointOption _reflector = new(
        "--reflector",
        "REFLECTOR",
        "Model that reflects on this peer's runs; without one they are contrasted and counted."
    );

    private readonly ModelEndpointOption _planner = new("--planner", "PLANNER", "Model that plans tasks when it is asked to; without one callers plan.");

    private readonly RelayLimitOptions _limits = new();
    private readonly PayCommandOptions _pay = new();
    private readonly EmbedderOption _embedder = new();
    private readonly LocalToolsOption _local = new();
    private readonly Option<string?> _akka = new("--akka-listen")
    {
        Description =
            "Serve other Akka.NET actor systems of yours at HOST:PORT, as they reach this machine; "
            + "'hyperspace akka allow' lets one in (environment: HYPERSPACE_AKKA_LISTEN; default: off).",
    };

    private readonly DatabaseOption _database = new();
    private readonly LogOptions _log = new();

    /// <summary>Makes them; the options of one command can't be those of another.</summary>
    public StartOptions() => _profile.CompletionSources.Add("full", "light", "relay");

    /// <summary>All of them, for the command.</summary>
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

    /// <summary>How the peer is set up, and the port of its API.</summary>
    /// <exception cref="CommandException">A value cannot be meant.</exception>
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

    /// <summary>What the peer logs.</summary>
    /// <exception cref="CommandException">A value cannot be meant.</exception>
    public LogSettings ReadLog(ParseResult parsed) => _log.Read(parsed);

    /// <summary>An address of this machine; null: none was given.</summary>
    /// <exception cref="CommandException">It is none.</exception>
    public static ClusterEndpoint? EndpointOf((string Text, string Source) given) =>
        given.Text.Length == 0 ? null
        : given.Text.LastIndexOf(':') is > 0 and var colon
        && Uri.CheckHostName(given.Text[..colon]) is UriHostNameType.Dns or UriHostNameType.IPv4
        && ushort.TryParse(given.Text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            ? new ClusterEndpoint(given.Text[..colon], port)
        : throw CommandException.Usage($"{given.Source}: '{given.Text}' is no address; give HOST:PORT, as 10.0.0.7:7423.");

    private static int PortOf((string Text, string Source) given) =>
        int.TryParse(given.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port <= IPEndPoint.MaxPort
            ? port
            : throw CommandException.Usage($"{given.Source}: '{given.Text}' is not a port; give a whole number from 0 to {IPEndPoint.MaxPort}.");

    private static PeerProfile ProfileOf((string Text, string Source) given) =>
        given.Text.ToLowerInvariant() switch
        {
            "full" => PeerProfile.Full,
            "light" => PeerProfile.Light,
            "relay" => PeerProfile.Relay,
            _ => throw CommandException.Usage($"{given.Source}: '{given.Text}' is not a profile; give full, light or relay."),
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
                        : throw CommandException.Usage($"{given.Source}: '{t}' is not a multiaddr, as /ip4/127.0.0.1/tcp/7421.")
                ),
        ];

    private static List<Multiaddr> WithPeers((string Text, string Source) given) =>
        Addresses(given) is var addresses && addresses.Find(a => a.PeerId is null) is { } nameless
            ? throw CommandException.Usage($"{given.Source}: '{nameless}' does not say which peer it is; add its /p2p/….")
            : addresses;
}
