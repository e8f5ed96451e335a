using System.Net;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Microsoft.Extensions.Logging;
using static Hyperspace.Host.Common.Configuration.SettingTypes;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>Declares every setting of a peer. A setting has its own property only if other code refers to it.</summary>
internal static class PeerSettings
{
    private const long RelayMegabytes = RelayServiceLimits.DailyBudget / Megabyte;
    private const long NoteMegabytes = StrangerLimits.MaxNoteBytes / Megabyte;
    private const string SecretHelp = "Other users of this machine can see command lines, so prefer the environment variable or 'hyperspace config set NAME -'";
    private const string ModelHelp =
        "mesh=NAME, openai=http://127.0.0.1:8000/v1,model=NAME or ollama=http://127.0.0.1:11434,model=NAME, "
        + $"and put an API key in {ModelKeys.DefaultVariable}, or name its variable by adding ,key-env=VARIABLE";

    private static readonly PayOptions Pay = new() { Listen = new IPEndPoint(IPAddress.Loopback, 0) };
    private static readonly SettingType<(bool IsOff, long? Megabytes)> RelayBudget = new SettingType<(bool IsOff, long? Megabytes)>(v =>
        Is(v, Off) ? (true, null) : (false, Optional(Number(0)).Parse(v))
    ).RankedBy(budget => budget.IsOff ? 0 : 1 + (budget.Megabytes ?? RelayMegabytes));

    public static Setting ApiPort { get; } =
        Deployment("api-port", Port, $"{PeerOptions.DefaultApiPort}", "The port of the local API on 127.0.0.1, or 0 for any free port");

    public static Setting Listen { get; } =
        Define(
            "listen",
            Addresses.RankedBy(RankListeners),
            PeerOptions.GetWildcardListen(PeerOptions.DefaultPort),
            $"A multiaddr to listen on. Can be repeated (default: port {PeerOptions.DefaultPort} on IPv4 and IPv6, or only on loopback if the network is off)",
            (o, v) => o with { Listen = v }
        );

    public static Setting Network { get; } =
        Define(
            "network",
            NetworkModes,
            "public",
            "The network mode: 'public' to find and serve any peer, 'circles' to serve only your circles, or 'off' to use only the addresses that"
                + " you supply (default: public for a new data directory, otherwise off)",
            (o, v) => o with { Network = v },
            shared: o => o.Network
        );

    public static Setting Chains { get; } =
        Define(
            "chains",
            FilePath,
            "",
            $"The file that lists the chains to settle on (default: {ChainsFile.Name} in the data directory, if it exists)",
            (o, v) => o with { ChainsFile = v is "" ? null : v, Chains = ChainsFile.Read(v is "" ? null : v, o.DataDirectory) }
        );

    public static Setting PasswordFile { get; } =
        Deployment("wallet-password-file", FilePath, "", "The file that contains the password of an encrypted wallet key");

    public static Setting StripeKey { get; } =
        Deployment(
            "stripe-key",
            StripeId("a secret key (sk_live_…) or a restricted key (rk_live_…)", "sk_", "rk_"),
            "",
            $"The secret or restricted key of your Stripe account, for paying servers that charge cards through MPP. {SecretHelp}"
        );

    public static Setting StripeCard { get; } =
        Deployment(
            "stripe-payment-method",
            StripeId("the ID (pm_…) of a card in your Stripe account", "pm_"),
            "",
            "The ID (pm_…) of the card in your Stripe account to pay with. Requires a Stripe key"
        );

    public static Setting StripeUrl { get; } = Define("stripe-url", SecureOrigin, StripeOptions.DefaultUrl, "The URL of the Stripe API or a proxy for it");

    public static Setting Database { get; } =
        Deployment(
            "database",
            PostgresUrl,
            "",
            $"The PostgreSQL database for the journals, as postgres://USER:PASSWORD@HOST/NAME. {SecretHelp} (default: none, journals are stored in files)"
        );

    public static Setting Cluster { get; } =
        Deployment(
            "cluster",
            ClusterName,
            "",
            "The name of the cluster to join for failover. This process is a follower while another process leads, and can become the leader when"
                + " that process stops. Requires --database"
        );

    public static Setting ClusterListen { get; } =
        Deployment(
            "cluster-listen",
            HostAndPort,
            "",
            "The HOST:PORT that the other cluster processes connect to, to share the peer's work and API. 'off' disables listening. Requires "
                + "--cluster (default: a free port on the private network that leads to the database)"
        );

    public static Setting Log { get; } =
        Deployment(
            "log",
            new SettingType<LogLevel>(v => LogSettings.ParseLevel((v.Text, v.Source))),
            "Information",
            "The minimum level to log to stderr: Debug, Information, Warning or Error"
        );

    public static Setting LogFormat { get; } =
        Deployment("log-format", Choice(("text", false), ("json", true)), "text", "The log format: text, or json for one object per line");

    /// <summary>All settings, in the order in which they are applied and shown.</summary>
    public static IReadOnlyList<Setting> All { get; } =
    [
        ApiPort,
        Define("name", Text.StricterIfSet(), "", "The display name that the members of your circles see (default: the host name)", (o, v) =>
            v.Length == 0 ? o : o with { DisplayName = v }
        ),
        Define(
            "share",
            Choice(ShareMode.None, ShareMode.Outlines, ShareMode.Public),
            "outlines",
            "The data about runs that strangers receive: 'none', 'outlines' without any text, or 'public' for whole runs and lessons",
            (o, v) => o with { Share = v },
            shared: o => o.Share
        ),
        Define(
            "lesson-hooks",
            Choice(HookMode.Off, HookMode.Advise, HookMode.Deny),
            "deny",
            "The effect of coding agents' hooks: 'off', 'advise' to add lessons, or 'deny' to also stop an action once if a lesson warns about it",
            (o, v) => o with { Hooks = v }
        ),
        Listen,
        Define("wss-port", Optional(Port), "", "An additional port, usually 443, that serves WebSocket over TLS to peers behind a proxy", (o, v) =>
            v is { } port ? o with { Listen = AddWssListeners(o.Listen, port) } : o
        ),
        Network,
        Deployment("bootstrap", Addresses, "", "The multiaddr of a bootstrap peer, including /p2p/…. Can be repeated", (o, v) => o with { Bootstrap = v }),
        Define(
            "public-bootstrap",
            Addresses.StricterIfSet(),
            "",
            "The multiaddr of a bootstrap node of the public DHT. Can be repeated (default: a built-in list, then the public sources of IPFS)",
            (o, v) => o with { PublicBootstrap = v.Count > 0 ? v : null },
            shared: o => o.PublicBootstrap ?? []
        ),
        Define(
            "profile",
            Choice(PeerProfile.Light, PeerProfile.Full, PeerProfile.Relay),
            "full",
            "The peer's role: 'full', 'light' for a client that offers nothing, or 'relay' to also forward connections to peers that cannot be dialed",
            (o, v) => o with { Profile = v },
            shared: o => o.Profile
        ),
        Define(
            "relay",
            PeerAddresses.StricterIfSet(),
            "",
            "The multiaddr of a relay, including /p2p/…, for peers that cannot dial this peer directly. Can be repeated (default: automatic)",
            (o, v) => o with { Relays = v }
        ),
        Define(
            "mdns",
            Optional(AllowFlag, emptyRank: 0.5m),
            "",
            "Discover peers and advertise this peer on the local network with multicast DNS. Pass '--mdns false' to disable it (default: on, "
                + "unless the network is off or the peer listens only on loopback)",
            (o, v) => o with { Mdns = v },
            shared: o => o.Mdns
        ),
        Define(
            "no-port-mapping",
            DenyFlag,
            "false",
            "Do not ask the router to forward a port to this peer (default: ask with PCP, NAT-PMP and UPnP, unless the network is off)",
            (o, v) => o with { PortMapping = !v },
            shared: o => !o.PortMapping
        ),
        Define(
            "max-traffic",
            Optional(Size, emptyRank: 50 * Megabyte),
            "",
            "The cap on background traffic per day, sent and received, such as 50MB or 2GB, or 'unlimited'. Searches, calls, payments and circles"
                + " are never blocked (default: 50MB, 5GB while publicly reachable, unlimited outside the public network)",
            (o, v) => o with { MaxTraffic = v },
            shared: o => o.MaxTraffic
        ),
        Define(
            "relay-budget",
            RelayBudget,
            "",
            "The megabytes per day that a publicly reachable peer relays between strangers, or 'off' to relay only for circle members (default: "
                + $"{RelayMegabytes})",
            (o, v) => o with { RelayBudget = v.Megabytes * Megabyte, RelayService = o.RelayService with { MembersOnly = v.IsOff } }
        ),
        Define(
            "daily-limit",
            Usdc,
            "5",
            "The maximum amount, in USDC, that this peer pays per day over all interfaces",
            (o, v) => o with { DailyLimitMicro = v },
            shared: o => o.DailyLimitMicro
        ),
        Define(
            "deposit-per-seller",
            UsdcOrAuto(1_000_000),
            Auto,
            "The maximum unspent deposit, in USDC, with one seller. 0 disables automatic deposits. 'auto' is a fifth of the daily limit, or one price",
            (o, v) => o with { Deposits = o.Deposits with { PerSellerMicro = v } },
            shared: o => o.Deposits.PerSellerMicro
        ),
        Define(
            "deposit-total",
            UsdcOrAuto(5_000_000),
            Auto,
            "The maximum unspent deposits, in USDC, with all sellers together. 'auto' is the daily limit, and as much again for waiting payments",
            (o, v) => o with { Deposits = o.Deposits with { TotalMicro = v } },
            shared: o => o.Deposits.TotalMicro
        ),
        Define(
            "deposit-idle",
            Duration(),
            "1h",
            "The time without a payment after which a deposit is reclaimed, such as 10m or 2d",
            (o, v) => o with { Deposits = o.Deposits with { IdleTimeout = v } },
            shared: o => o.Deposits.IdleTimeout
        ),
        Define(
            "max-withdraw-delay",
            Duration(),
            "7d",
            "The maximum withdrawal delay to accept from a seller, such as 12h or 30d",
            (o, v) => o with { Deposits = o.Deposits with { MaxWithdrawDelay = v } },
            shared: o => o.Deposits.MaxWithdrawDelay
        ),
        Define(
            "max-credit",
            Usdc,
            "10",
            "The maximum credit, in USDC, for each circle member or trusted peer",
            (o, v) => o with { MaxCreditMicro = v },
            shared: o => o.MaxCreditMicro
        ),
        Define(
            "stranger-credit",
            Usdc,
            "1",
            "The credit per day, in USDC, for all strangers together",
            (o, v) => o with { StrangerCreditMicro = v },
            shared: o => o.StrangerCreditMicro
        ),
        Define(
            "stranger-calls",
            Number(0, long.MaxValue),
            "1000",
            "The number of calls per day to free tools and workers for all strangers together",
            (o, v) => o with { StrangerCalls = (ulong)v },
            shared: o => long.CreateSaturating(o.StrangerCalls)
        ),
        Define(
            "stranger-notes",
            Optional(Number(0), emptyRank: NoteMegabytes),
            "",
            $"The disk space, in MB, for the notes of all strangers together (default: {NoteMegabytes})",
            (o, v) => o with { Memory = o.Memory with { MaxStrangerBytes = v * Megabyte } }
        ),
        Define(
            "no-refunds",
            DenyFlag,
            "false",
            "Do not refund calls whose tool failed (default: refund them)",
            (o, v) => o with { RefundsFailedCalls = !v },
            shared: o => !o.RefundsFailedCalls
        ),
        Chains,
        PasswordFile,
        StripeKey,
        StripeCard,
        StripeUrl,
        Define(
            "model-strangers",
            AllowFlag,
            "false",
            "Allow prompts to be sent to models that strangers sell (default: only to your own models, circle members and trusted peers)",
            (o, v) => o with { Models = o.Models with { AllowsStrangers = v } },
            shared: o => o.Models.AllowsStrangers
        ),
        Define(
            "model-max-price",
            Usdc,
            "50",
            "The maximum price of a model, in USDC per million input or output tokens",
            (o, v) => o with { Models = o.Models with { MaxPriceMicro = v } },
            shared: o => o.Models.MaxPriceMicro
        ),
        Define(
            "planner",
            ChatModel,
            "",
            $"The model that plans tasks on request. Without a model, callers must supply their own plans. Use mesh=auto, {ModelHelp}",
            (o, v) => o with { Learning = o.Learning with { Planner = v } }
        ),
        Define(
            "reflection-model",
            ChatModel,
            "",
            $"The model that draws lessons from all failed calls. Without one, each middleware's model reads only its own runs. Use mesh=auto, {ModelHelp}",
            (o, v) => o with { Learning = o.Learning with { ReflectionModel = v } }
        ),
        Define(
            "reflection-tokens",
            Number(0),
            "100000",
            "The maximum number of tokens per day with which models draw and check lessons in the background, or 0 to use no model",
            (o, v) => o with { Learning = o.Learning with { MaxReflectionTokens = v } },
            shared: o => o.Learning.MaxReflectionTokens
        ),
        Define(
            "holdout",
            Number(0, 50) with
            {
                Rank = null,
            },
            "10",
            "The percentage of conversations that receive no lessons from feedback, to measure them. After a gain, it can shrink to a fifth",
            (o, v) => o with { Learning = o.Learning with { HoldoutPercent = (int)v } }
        ),
        Define(
            "embedder",
            EmbeddingModel,
            "builtin",
            $"The embedding model for all searches. Use builtin, none (words alone), {EmbedderOption.OnnxSyntax}, {ModelHelp}",
            (o, v) => o with { Learning = o.Learning with { Embedder = v } }
        ),
        Define(
            "matrix",
            SearchFallback,
            "local",
            "The fallbacks of a search without a fitting local result: 'local' for none, 'peers' to send the query to your circle, or 'api=URL' "
                + $"to then also send it to a search API, with the key in {MatrixOption.KeyVariable}",
            (o, v) => o with { Matrix = v },
            shared: o => o.Matrix
        ),
        Define(
            "local-tools",
            Choice(("none", false), ("all", true)),
            "all",
            "The built-in tools to enable for this peer's own agents: all or none. Other peers cannot see these tools",
            (o, v) => o with { LocalTools = v ? o.LocalTools ?? new() : null },
            shared: o => o.LocalTools is not null
        ),
        Define(
            "tool-folder",
            Folders.StricterIfSet(),
            "",
            "A folder that the local tools may read. Can be repeated (default: the working directory, unless it is the home directory or above)",
            (o, v) => o.LocalTools is null || v.Length == 0 ? o : o with { LocalTools = o.LocalTools with { Folders = v } }
        ),
        Define(
            "search-url",
            Url("an http or https URL, such as https://searx.example/search", _ => true).StricterIfSet(),
            "",
            "The search endpoint for the web-research tool: a MediaWiki api.php or SearXNG /search URL (default: Wikipedia)",
            (o, v) => o.LocalTools is null ? o : o with { LocalTools = o.LocalTools with { Search = v } },
            shared: o => o.LocalTools?.Search
        ),
        Define(
            "search-contact",
            Contact,
            "",
            "Your email address or URL, which web-research sends to the search server. Wikipedia allows more requests with one (default: none)",
            (o, v) => o with { SearchContact = v },
            shared: o => o.SearchContact
        ),
        Define(
            "akka-listen",
            HostAndPort,
            "off",
            "Accept connections from your other Akka.NET actor systems at HOST:PORT. Grant access with 'hyperspace akka allow'",
            (o, v) => o with { Remote = v }
        ),
        Deployment(
            "akka-public",
            HostAndPort,
            "",
            "The HOST:PORT that actor systems dial, if a forwarded port or a load balancer leads to --akka-listen (default: the listen address, or this "
                + "machine's address for 0.0.0.0 and [::])",
            (o, v) => o with { RemotePublic = v }
        ),
        Deployment(
            "remote-listen",
            IpAndPort,
            "off",
            "Serve agents that have a remote token at IP:PORT. Requires --tls-certificate or --behind-proxy",
            (o, v) => o with { RemoteListener = v is null ? null : new(v) }
        ),
        Deployment("tls-certificate", FilePath, "", "The PEM file with the certificate chain for --remote-listen. It is read again when it changes", (o, v) =>
            v is "" || o.RemoteListener is null ? o : o with { RemoteListener = o.RemoteListener with { CertificateFile = v } }
        ),
        Deployment("tls-key", FilePath, "", "The PEM file with the certificate's private key (default: the certificate's file)", (o, v) =>
            v is "" || o.RemoteListener is null ? o : o with { RemoteListener = o.RemoteListener with { KeyFile = v } }
        ),
        Deployment("behind-proxy", AllowFlag, "false", "Accept plain HTTP at --remote-listen, because only a proxy that ends TLS can reach it", (o, v) =>
            o.RemoteListener is null ? o : o with { RemoteListener = o.RemoteListener with { IsBehindProxy = v } }
        ),
        Define(
            "retention",
            RetentionPeriod,
            "30d",
            "The time after which runs (30 days at most), trace payloads, idle sessions and ended tasks are deleted, such as 36h or 7d, or 'unlimited'",
            (o, v) => o with { Retention = o.Retention with { Traces = v } },
            shared: o => o.Retention.Traces
        ),
        Define(
            "ledger-retention",
            RetentionPeriod,
            "unlimited",
            "The time after which individual payments are compacted into totals, such as 400d, or 'unlimited'",
            (o, v) => o with { Retention = o.Retention with { Ledger = v } },
            shared: o => o.Retention.Ledger
        ),
        Define("max-disk", Size, "10GB", "The disk use above which traces are deleted earlier, such as 500MB or 50GB, or 'unlimited'", (o, v) =>
            o with
            {
                Retention = o.Retention with { MaxDiskBytes = v },
            }
        ),
        Database,
        Cluster,
        ClusterListen,
        Deployment(
            "cluster-sales",
            IpAndPort,
            "",
            "The public IP:PORT at which buyers reach this follower behind a firewall or NAT (default: a free port)",
            (o, v) => o with { SalesAddress = v }
        ),
        Log,
        LogFormat,
        Define("pay-listen", IpAndPort, "off", "Sell priced tools over HTTP 402 (MPP and x402) at IP:PORT. Requires a configured chain", (o, v) =>
            o with
            {
                Pay = v is null ? null : Pay with { Listen = v },
            }
        ),
        Define(
            "pay-url",
            Url("http(s)://HOST[:PORT] without a path", url => url.PathAndQuery == "/"),
            "",
            "The public URL that clients use to reach --pay-listen (default: http://IP:PORT)",
            (o, v) => o.Pay is null ? o : o with { Pay = o.Pay with { PublicUrl = v } }
        ),
        ConfigOnly(
            "pay-max-unsettled",
            Usdc,
            Usdc.Format!(Pay.MaxUnsettledMicro),
            "With --pay-listen, the maximum amount that one payer may owe before on-chain settlement. A single call may cost more",
            (o, v) => o.Pay is null ? o : o with { Pay = o.Pay with { MaxUnsettledMicro = v } }
        ),
        ConfigOnly(
            "pay-settle-at",
            Usdc,
            Usdc.Format!(Pay.SettleAtMicro),
            "With --pay-listen, the unsettled amount per payer that triggers settlement",
            (o, v) => o.Pay is null ? o : o with { Pay = o.Pay with { SettleAtMicro = v } }
        ),
        ConfigOnly(
            "pay-settle-after",
            Duration(defaultUnit: "s"),
            Durations.Format(Pay.SettleAfter),
            "With --pay-listen, the time after which a payment is settled regardless of its amount, such as 90s or 1h",
            (o, v) => o.Pay is null ? o : o with { Pay = o.Pay with { SettleAfter = v } }
        ),
        ConfigOnly(
            "pay-rate",
            Number(1, 1_000_000),
            $"{Pay.RequestsPerSecond}",
            "With --pay-listen, the rate limit in requests per second per client address",
            (o, v) => o.Pay is null ? o : o with { Pay = o.Pay with { RequestsPerSecond = (int)v } }
        ),
    ];

    /// <summary>Returns the setting with a name.</summary>
    /// <exception cref="CommandException">The name is unknown. The message suggests the closest name.</exception>
    public static Setting Get(string name) =>
        All.FirstOrDefault(setting => setting.Name == name)
        ?? throw CommandException.Usage(NameSuggestions.Validate([PasswordRedactor.Redact(name)], [.. All.Select(setting => setting.Name)], "setting")!);

    private static Setting Define<T>(
        string name,
        SettingType<T> type,
        string initial,
        string help,
        Func<PeerOptions, T, PeerOptions>? apply = null,
        Func<PeerOptions, T>? shared = null
    )
    {
        apply ??= (options, _) => options;
        return new(name, type, initial, help, (options, value) => apply(options, type.Parse(value)))
        {
            ReadShared = shared is null ? null : options => type.Format!(shared(options)),
        };
    }

    private static Setting ConfigOnly<T>(string name, SettingType<T> type, string initial, string help, Func<PeerOptions, T, PeerOptions> apply) =>
        Define(name, type, initial, help, apply) with
        {
            HasOption = false,
        };

    private static Setting Deployment<T>(string name, SettingType<T> type, string initial, string help, Func<PeerOptions, T, PeerOptions>? apply = null) =>
        Define(name, type with { Rank = null }, initial, help, apply) with
        {
            IsDeployment = true,
        };

    /// <summary>Ranks listen addresses by exposure: loopback only, specific interfaces, then all interfaces.</summary>
    private static decimal RankListeners(IReadOnlyList<Multiaddr> listen)
    {
        if (listen.All(PublicAddress.IsLoopback))
        {
            return 0;
        }

        if (listen.Any(address => address.Components is [{ Value: "0.0.0.0" or "::" }, ..]))
        {
            return 2;
        }

        return 1;
    }

    /// <summary>Adds a TLS WebSocket listener on each IP address that the peer listens on, so that a loopback-only peer stays on loopback.</summary>
    private static List<Multiaddr> AddWssListeners(IReadOnlyList<Multiaddr> listen, long port) =>
        [
            .. listen.Union(
                listen
                    .Where(address => address.Components is [{ Protocol: "ip4" or "ip6" }, ..] && !address.IsRelayed)
                    .Select(address => Multiaddr.Parse($"/{address.Components[0].Protocol}/{address.Components[0].Value}/tcp/{port}/tls/ws"))
            ),
        ];
}
