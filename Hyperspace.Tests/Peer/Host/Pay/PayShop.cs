using System.Net;
using System.Security.Cryptography;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Endpoints.Pay;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Charge;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Host.Pay;

/// <summary>
/// A seller of tools over HTTP with real journals, actors and Kestrel, but with no peer network and a fake chain. The <c>echo</c> tool counts its runs, and
/// <c>other</c> is the same tool on a different route.
/// </summary>
internal sealed class PayShop : IAsyncDisposable
{
    public const string Body = """{"text":"hello"}""";
    public static readonly byte[] PayTo = [.. Enumerable.Repeat((byte)0xbb, 20)];
    private readonly EngineFixture _engine;
    private PayServer? _server;
    private ToolSales _sales = null!;

    private PayShop(EngineFixture engine, FakeChain chain) => (_engine, Chain) = (engine, chain);

    public FakeChain Chain { get; }

    public EchoRunner Echo { get; } = new();

    public IActorRef Charges => _engine.Get<ActorKeys.Charges>();

    /// <summary>Makes every write to the payment journal fail, or restores normal writes.</summary>
    public void SetDiskFull(bool isFull) => _engine.SetDiskFull("payments.db", isFull);

    public HttpClient Client { get; } = new(new SocketsHttpHandler { MaxConnectionsPerServer = 32 });

    public Uri Url(string tool = "echo") => new(_server!.Url, "/pay/" + tool);

    public static async Task<PayShop> StartAsync(Func<PayOptions, PayOptions>? options = null, bool refunds = true)
    {
        var chain = new FakeChain(Payer.Chain);
        var pay = new PayOptions
        {
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            PublicUrl = new Uri("http://shop.example"),
            RequestsPerSecond = 100_000,
        };
        PeerOptions? set = null;
        var engine = await EngineFixture.StartAsync(
            builder =>
                builder
                    .WithActors((system, registry, _) => registry.Register<ActorKeys.Chain>(system.ActorOf(chain.Props)))
                    .WithCharges(
                        set!,
                        new ChargeTimeouts { CheckInterval = TimeSpan.FromMilliseconds(100), ConfirmationTimeout = TimeSpan.FromMilliseconds(100) }
                    ),
            options: own => set = own with { RefundsFailedCalls = refunds, Chains = [Payer.Chain], Pay = options?.Invoke(pay) ?? pay }
        );
        var shop = new PayShop(engine, chain);
        await shop.OpenAsync();
        return shop;
    }

    /// <summary>Simulates a process restart with the same data directory.</summary>
    public async Task RestartAsync()
    {
        await _server!.DisposeAsync();
        await _engine.RestartAsync();
        await OpenAsync();
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await _server!.DisposeAsync();
        await _engine.DisposeAsync();
    }

    public Task<HttpResponseMessage> PostAsync(
        string tool = "echo",
        string body = Body,
        string? mpp = null,
        string? x402 = null,
        string? key = null,
        string? xPayment = null,
        CancellationToken cancellationToken = default
    )
    {
        var request = new HttpRequestMessage(HttpMethod.Post, Url(tool)) { Content = new StringContent(body) };
        foreach (
            var (name, value) in ((string, string?)[])[("Authorization", mpp), ("PAYMENT-SIGNATURE", x402), ("X-PAYMENT", xPayment), ("Idempotency-Key", key)]
        )
        {
            if (value is not null)
            {
                request.Headers.TryAddWithoutValidation(name, value);
            }
        }

        return Client.SendAsync(request, cancellationToken);
    }

    private async Task OpenAsync()
    {
        var options = _engine.Options;
        var socket = PayServer.Bind(options);
        var catalog = new ToolCatalog(null!, new ToolRunners([Echo]), new SchemaCache())
        {
            State = new ToolRegistryState(
                ToolRegistryState
                    .Empty.Tools.Add("echo", Tool("echo", 1000))
                    .Add("other", Tool("other", 1000))
                    .Add("free", Tool("free", 0))
                    .Add("team", ForCircle(Tool("team", 1000)))
                    .Add("team-stream", ForCircle(Tool("team-stream", 1000), perTokens: 1))
                    .Add("typed", Tool("typed", 1000, TypedSchema)),
                ToolRegistryState.Empty.Servers
            ),
            Local = [Tool("local", 1000)],
        };
        var seller = new Seller(
            new ProviderServices(null!, options, null!, TimeProvider.System, new Circles.FakePeerDirectory()),
            catalog,
            PaidStreams.For(_engine.System),
            new ToolResultCache(PaidOutcomes.For(_engine.System)),
            _ => { },
            new CallLog(NullLogger.Instance, TimeProvider.System),
            _engine.Services.GetRequiredService<DailyQuotas>()
        );
        var key = ChallengeKey.LoadOrCreate(options.DataDirectory);
        var routes = new PaymentRoutes(Chain, Chain, PayTo, NoLogger.Instance, TimeProvider.System);
        _sales = new ToolSales(new HttpShop(seller, options.Pay!, Chain, Chain, new Escrows(null, null, null!), routes, PayTo, key, NoLogger.Instance));
        _server = await PayServer.StartAsync(socket, options.Pay!, _sales, models: null!, TimeProvider.System, NullLoggerFactory.Instance, default);
    }

    private const string TypedSchema = """
        {"type":"object","additionalProperties":false,"$defs":{"id":{"type":"integer"}},"properties":{
          "count":{"type":"integer"},"ratio":{"type":"number"},"deep":{"type":"boolean"},"text":{"type":"string"},
          "limit":{"anyOf":[{"type":"integer"},{"type":"null"}]},
          "ids":{"type":"array","items":{"$ref":"#/$defs/id"}},"tags":{"type":"array","items":{"type":"string"}},"level":{"enum":[1,2]}}}
        """;

    private static RegisteredTool ForCircle(RegisteredTool tool, int perTokens = 0) =>
        tool with
        {
            Definition = tool.Definition with { Audience = Audience.ForCircle(new string('a', 64)), PerTokens = perTokens },
        };

    private static RegisteredTool Tool(
        string name,
        ulong micro,
        string schema = """{"type":"object","properties":{"text":{"type":"string"}},"required":["text"]}"""
    ) => new(new ToolDefinition(name, "Says it again – twice", [], schema, Amount.MicroUsdc(micro)), new ToolProvider("echo", "{}"));
}

/// <summary>A tool runner that echoes its parameters once the test opens its gate.</summary>
internal sealed class EchoRunner : IToolRunner
{
    private int _runs;

    public string Type => "echo";

    public int Runs => _runs;

    /// <summary>The gate that each run waits for.</summary>
    public TaskCompletionSource Gate { get; set; } = Open();

    public Refusal? PrepareRefusal { get; set; }

    /// <summary>The result of each run, or null to return the run number and the parameters.</summary>
    public ToolRunResult? Result { get; set; }

    /// <summary>The exception that each run throws, or null if runs do not throw.</summary>
    public Exception? ExceptionToThrow { get; set; }

    public static TaskCompletionSource Open()
    {
        var gate = new TaskCompletionSource();
        gate.SetResult();
        return gate;
    }

    public Refusal? Validate(string configuration) => null;

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken) =>
        new(PrepareRefusal);

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        var run = Interlocked.Increment(ref _runs);
        await Gate.Task.WaitAsync(cancellationToken);
        return ExceptionToThrow is not null ? throw ExceptionToThrow : Result ?? ToolRunResult.Success($"run {run}", parameters);
    }
}
