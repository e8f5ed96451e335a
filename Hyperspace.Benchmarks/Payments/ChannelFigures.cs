using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Benchmarks.Payments;

/// <summary>
/// Measures calls and token streams over one payment channel, end to end, including sessions, budgets and both journals. The payer runs in this process and is
/// driven by actor messages, as an Akka.NET application would drive it. The payee is a separate process. The journals use SQLite in WAL mode, with
/// synchronous=FULL for payments and NORMAL for sessions.
/// </summary>
internal sealed class ChannelFigures : IAsyncDisposable
{
    private const int CallsPerSession = 100;

    // Long enough for the runtime to recompile the hot code.
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(60);
    private readonly DirectoryInfo _directory;
    private readonly TokenSource _source;
    private readonly ChildPeer _payee;
    private readonly PeerProcess _payer;
    private readonly IActorRef _tools;
    private readonly IActorRef _sessions;
    private readonly ActorSystem _system;

    private ChannelFigures(DirectoryInfo directory, TokenSource source, ChildPeer payee, PeerProcess payer)
    {
        (_directory, _source, _payee, _payer) = (directory, source, payee, payer);
        var registry = payer.Services.GetRequiredService<IReadOnlyActorRegistry>();
        (_tools, _sessions, _system) = (registry.Get<ActorKeys.Tools>(), registry.Get<ActorKeys.Sessions>(), payer.Services.GetRequiredService<ActorSystem>());
    }

    public static async Task<ChannelFigures> StartAsync(CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-");
        var source = await TokenSource.StartAsync();
        var payee = await ChildPeer.StartAsync(
            new ChildPeerOptions("payee", Path.Combine(directory.FullName, "payee"), Arguments: ["--max-credit", "1000"]),
            cancellationToken
        );
        var payer = await PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = Path.Combine(directory.FullName, "payer"),
                Bootstrap = [Multiaddr.Parse(payee.Listen)],
                ChannelDepositMicro = 1_000_000_000,
                DailyLimitMicro = Amount.MaxMicroUnits,
            },
            0,
            cancellationToken
        );
        using var payerApi = ApiClient.ForDataDirectory(Path.Combine(directory.FullName, "payer"));
        await BenchmarkCircle.FormAsync(payee.Api, payerApi);
        return new ChannelFigures(directory, source, payee, payer);
    }

    public async ValueTask DisposeAsync()
    {
        await _payer.DisposeAsync();
        await _payee.DisposeAsync();
        await _source.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    /// <summary>Returns the paid calls per second and the median latency in milliseconds, at the given concurrency.</summary>
    public async Task<(double PerSecond, double P50)> MeasureCallsAsync(int concurrency, decimal price, TimeSpan duration, CancellationToken cancellationToken)
    {
        var tool = await OfferSearchAsync(price, cancellationToken);
        var latencies = new ConcurrentBag<double>();
        long calls = 0;

        // Every call has different parameters, because the guard stops loops of identical calls.
        async Task WorkAsync(TimeSpan time)
        {
            var (session, callCount) = (default(SessionId), 0);
            for (
                var end = Stopwatch.GetTimestamp() + (long)(time.TotalSeconds * Stopwatch.Frequency);
                Stopwatch.GetTimestamp() < end && !cancellationToken.IsCancellationRequested;

            )
            {
                var started = Stopwatch.GetTimestamp();
                session = callCount++ % CallsPerSession == 0 ? await BeginSessionAsync() : session;
                var call = new ToolCommands.Invoke(tool, $$"""{"query":"answer {{Interlocked.Increment(ref calls)}}"}""", session, AskTimeout);
                if (await _tools.Ask<object>(call, AskTimeout, cancellationToken) is var result && result is not InvocationResult { Ok: true })
                {
                    throw new InvalidOperationException($"A benchmark call failed: {result}");
                }

                latencies.Add(Stopwatch.GetElapsedTime(started).TotalMilliseconds);
            }
        }

        await Task.WhenAll(Enumerable.Range(0, concurrency).Select(_ => WorkAsync(WarmUp)));
        latencies.Clear();
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(Enumerable.Range(0, concurrency).Select(_ => WorkAsync(duration)));
        var sorted = latencies.Order().ToList();
        return (sorted.Count / clock.Elapsed.TotalSeconds, sorted[sorted.Count / 2]);
    }

    /// <summary>
    /// Measures throughput like <see cref="MeasureCallsAsync"/>, but covers only the voucher, the call and the settlement. It omits sessions, budgets and
    /// traces, which other clients do not have.
    /// </summary>
    public async Task<double> MeasureBareCallsAsync(int concurrency, decimal price, TimeSpan duration, CancellationToken cancellationToken)
    {
        var tool = await OfferSearchAsync(price, cancellationToken);
        var (provider, name) = ToolDefinitionValidation.ParseId(tool)!.Value;
        var (rpc, channels) = (
            _payer.Services.GetRequiredService<IRpc>(),
            _payer.Services.GetRequiredService<IReadOnlyActorRegistry>().Get<ActorKeys.PayerChannels>()
        );
        long calls = 0;
        ToolInvocation Request(string id, Voucher? voucher) =>
            new()
            {
                RequestId = id,
                Tool = name,
                Params = $$"""{"query":"answer {{Interlocked.Increment(ref calls)}}"}""",
                Voucher = voucher,
            };
        async Task<ToolInvocationFrame> AttemptAsync(ToolInvocation request, Action accepted)
        {
            var frame = new ToolInvocationFrame();
            await foreach (var bytes in rpc.CallAsync(provider, RpcMethods.ToolInvoke, request.ToByteArray(), AskTimeout, cancellationToken))
            {
                if ((frame = ToolInvocationFrame.Parser.ParseFrom(bytes.Span)).PaymentAccepted is not null)
                {
                    accepted();
                }
            }

            return frame;
        }

        var challenge = (await AttemptAsync(Request("challenge", null), () => { })).PaymentRequired
            ?? throw new InvalidOperationException("The benchmark's payee did not return a payment challenge.");
        var (amount, key) = (new Amount(challenge.PriceMicro, Currency.Usdc), new ChannelKey(provider.ToString(), Currency.Usdc));

        async Task WorkAsync(TimeSpan time)
        {
            for (
                var end = Stopwatch.GetTimestamp() + (long)(time.TotalSeconds * Stopwatch.Frequency);
                Stopwatch.GetTimestamp() < end && !cancellationToken.IsCancellationRequested;

            )
            {
                var id = Guid.CreateVersion7().ToString("N");
                var signed = await channels.Ask<VoucherSigned>(
                    new PayerChannelCommands.Pay(key, id, amount, challenge.Terms, challenge.Binding),
                    AskTimeout,
                    cancellationToken
                );
                Task<PaymentStatus>? reported = null;
                var attempt = await AttemptAsync(Request(id, signed.Voucher), () =>
                    reported = channels.Ask<PaymentStatus>(
                        new PayerChannelCommands.ReportOutcome(key, id, PaymentOutcome.Accepted),
                        AskTimeout,
                        cancellationToken
                    )
                );
                if (attempt.Outcome is not { Ok: true } || reported is null || (await reported).Outcome != PaymentOutcome.Accepted)
                {
                    throw new InvalidOperationException($"A benchmark call failed: {attempt}");
                }
            }
        }

        await Task.WhenAll(Enumerable.Range(0, concurrency).Select(_ => WorkAsync(WarmUp)));
        var before = Interlocked.Read(ref calls);
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(Enumerable.Range(0, concurrency).Select(_ => WorkAsync(duration)));
        return (Interlocked.Read(ref calls) - before) / clock.Elapsed.TotalSeconds;
    }

    /// <summary>Returns the tokens per second of one stream that is paid with one voucher per token.</summary>
    public async Task<double> MeasureTokensAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var tool = await OfferAsync("stream", 0.000001m, 1, new JsonObject { ["type"] = "http", ["url"] = _source.Url }, cancellationToken);
        var session = await BeginSessionAsync();
        await StreamAsync(tool, session, 2_000, cancellationToken);
        var clock = Stopwatch.StartNew();
        long tokens = 0;
        while (clock.Elapsed < duration)
        {
            tokens += await StreamAsync(tool, session, 5_000, cancellationToken);
        }

        return tokens / clock.Elapsed.TotalSeconds;
    }

    private async Task<long> StreamAsync(ToolId tool, SessionId session, int tokens, CancellationToken cancellationToken)
    {
        var total = 0L;
        var ended = new TaskCompletionSource<object>(TaskCreationOptions.RunContinuationsAsynchronously);
        var stream = new ToolCommands.Stream(
            tool,
            $$"""{"tokens":{{tokens}}}""",
            session,
            Amount.MicroUsdc(1_000_000),
            TokensAhead: 512,
            TokensPerVoucher: 1,
            AskTimeout
        );
        Func<StreamedTokens, Task<bool>> onTokens = streamed =>
        {
            total = streamed.Total;
            return Task.FromResult(true);
        };
        _system.ActorOf(Props.Create(() => new Hyperspace.Host.Api.Methods.StreamReceiverActor(_tools, stream, onTokens, ended)));
        return await ended.Task.WaitAsync(AskTimeout, cancellationToken) is InvocationResult { Ok: true }
            ? total
            : throw new InvalidOperationException($"A benchmark stream failed: {await ended.Task}");
    }

    private async Task<SessionId> BeginSessionAsync() =>
        (
            await _sessions.Ask<SessionView>(
                new SessionCommands.Begin(new SessionId($"ses_{Guid.CreateVersion7():N}"), null, Amount.MicroUsdc(500_000_000), null),
                AskTimeout
            )
        ).Id;

    private async Task<ToolId> OfferSearchAsync(decimal price, CancellationToken cancellationToken)
    {
        var documents = Directory.CreateDirectory(Path.Combine(_directory.FullName, "documents"));
        await File.WriteAllTextAsync(Path.Combine(documents.FullName, "page.md"), "# Page\n\nThe answer is 42.\n", cancellationToken);
        return await OfferAsync(
            $"search-{price:0.######}".Replace('.', '-'),
            price,
            0,
            new JsonObject
            {
                ["type"] = "builtin",
                ["tool"] = "docs-search",
                ["folder"] = documents.FullName,
            },
            cancellationToken
        );
    }

    private async Task<ToolId> OfferAsync(string name, decimal price, int perTokens, JsonObject provider, CancellationToken cancellationToken)
    {
        await _payee.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = "For the benchmark.",
                ["capabilities"] = new JsonArray(name),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = price,
                ["perTokens"] = perTokens,
                ["provider"] = provider,
                ["audience"] = "public",
            },
            cancellationToken
        );
        while (true)
        {
            var found = await _tools.Ask<DiscoveryResult>(
                new ToolCommands.Discover(null, [name], null, null, 1, TimeSpan.FromSeconds(3)),
                AskTimeout,
                cancellationToken
            );
            if (found.Tools is [var tool, ..])
            {
                return tool.Id;
            }
        }
    }
}
