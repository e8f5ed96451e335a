using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Tests;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Payments;

/// <summary>
/// Compares a peer that sells a tool over HTTP with an mppx server that sells a constant response. Both serve the same unmodified mppx client on a local chain.
/// </summary>
internal sealed class ShopFigures : IAsyncDisposable
{
    private const ulong ChainId = 808080;
    private const string Body = """{"query":"answer"}""";
    private readonly DirectoryInfo _directory;
    private readonly LocalChain _chain;
    private readonly ChildPeer _peer;
    private readonly TokenSource _source;
    private readonly Uri _shop;

    private ShopFigures(DirectoryInfo directory, LocalChain chain, ChildPeer peer, TokenSource source, Uri shop) =>
        (_directory, _chain, _peer, _source, _shop) = (directory, chain, peer, source, shop);

    private string Token => Hex.Encode(_chain.Options.Token.Address.Span);

    /// <summary>The peer that sells the tool.</summary>
    public ChildPeer Peer => _peer;

    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <param name="environment">The environment variables for the peer's process.</param>
    public static async Task<ShopFigures> StartAsync(CancellationToken cancellationToken, IReadOnlyDictionary<string, string>? environment = null)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-");
        var chain = await LocalChain.StartAsync(ChainId);
        var data = Directory.CreateDirectory(Path.Combine(directory.FullName, "peer"));
        await File.WriteAllTextAsync(Path.Combine(data.FullName, "chains.json"), chain.ChainsFile, cancellationToken);

        // The thresholds exceed the benchmark's total spending, so nothing is settled during the measurement. The mppx server does not settle either.
        var shop = new IPEndPoint(IPAddress.Loopback, PaidPair.FreePort());
        var peer = await ChildPeer.StartAsync(
            new ChildPeerOptions("shop", data.FullName, Arguments: ["--pay-listen", shop.ToString()])
            {
                Environment = new Dictionary<string, string>(environment ?? new Dictionary<string, string>())
                {
                    ["HYPERSPACE_PAY_MAX_UNSETTLED"] = "100000",
                    ["HYPERSPACE_PAY_SETTLE_AT"] = "90000",
                    ["HYPERSPACE_PAY_RATE"] = "100000",
                },
            },
            cancellationToken
        );

        // A seller without gas refuses HTTP 402 calls.
        await chain.FundAsync(IdentityStore.LoadOrCreate(data.FullName, TimeProvider.System).Wallet.Address, 0);
        var documents = Directory.CreateDirectory(Path.Combine(directory.FullName, "documents"));
        await File.WriteAllTextAsync(Path.Combine(documents.FullName, "page.md"), "# Page\n\nThe answer is 42.\n", cancellationToken);
        var source = await TokenSource.StartAsync();
        await RegisterAsync(
            "paid",
            0.001m,
            0,
            new JsonObject
            {
                ["type"] = "builtin",
                ["tool"] = "docs-search",
                ["folder"] = documents.FullName,
            }
        );
        await RegisterAsync("stream", 0.000001m, 1, new JsonObject { ["type"] = "http", ["url"] = source.Url });
        return new ShopFigures(directory, chain, peer, source, new Uri($"http://{shop}/pay/"));

        Task RegisterAsync(string name, decimal price, int perTokens, JsonObject provider) =>
            peer.Api.CallAsync(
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
    }

    public async ValueTask DisposeAsync()
    {
        await _peer.DisposeAsync();
        await _source.DisposeAsync();
        await _chain.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    /// <summary>
    /// Runs one mppx client against each server at the given concurrency. Each result includes the server's CPU time per request in <c>processorMs</c>.
    /// </summary>
    public async Task<(JsonNode Ours, JsonNode Theirs)> CompareWithMppxAsync(int concurrency, TimeSpan duration, CancellationToken cancellationToken)
    {
        await using var server = await NodeScripts.StartServerAsync(
            "charge-server.mjs",
            [
                Token,
                Hex.Encode(
                    new byte[19]
                        .Append((byte)1)
                        .ToArray()
                ),
                ChainId,
            ],
            cancellationToken
        );
        var theirs = await BuyAsync(server.ProcessId, $"http://127.0.0.1:{server.FirstLine}/paid", "GET", concurrency, duration, cancellationToken);
        return (await SellAsync(concurrency, duration, cancellationToken), theirs);
    }

    /// <summary>Runs one mppx client against the peer only, at the given concurrency.</summary>
    public Task<JsonNode> SellAsync(int concurrency, TimeSpan duration, CancellationToken cancellationToken) =>
        BuyAsync(_peer.ProcessId, new Uri(_shop, "paid").ToString(), "POST", concurrency, duration, cancellationToken);

    /// <summary>
    /// Returns the tokens per second of a stream that an unmodified mppx session client buys from this peer, with one voucher per token. The client sends a
    /// request and waits for each token.
    /// </summary>
    public async Task<double> MeasureMppxTokensAsync(int tokens, CancellationToken cancellationToken)
    {
        var key = RandomNumberGenerator.GetHexString(64, lowercase: true);
        await _chain.FundAsync(Secp256k1Wallet.FromPrivateKey(Convert.FromHexString(key)).Address, 10_000_000);
        var wallet = (await _peer.Api.CallAsync("node.info", null, cancellationToken))!["walletAddress"]!.GetValue<string>();
        var response = await NodeScripts.RunAsync(
            "session-client.mjs",
            [
                new Uri(_shop, "stream"),
                new JsonObject { ["tokens"] = tokens }.ToJsonString(),
                _chain.AnvilUrl,
                "0x" + key,
                ChainId,
                Token,
                Hex.Encode(_chain.Options.LegacyEscrow!.Value.Span),
                wallet,
            ],
            cancellationToken
        );
        return response["tokens"]!.GetValue<int>() == tokens
            ? response["perSecond"]!.GetValue<double>()
            : throw new InvalidOperationException("A benchmark stream ended before all tokens arrived.");
    }

    /// <summary>
    /// Returns the median latencies, in milliseconds, of sequential unpaid and paid calls over HTTP. An unpaid call returns 402 and runs no tool. The
    /// benchmark's own client signs an x402 authorization in advance, so a paid call takes one round trip. Every authorization is verified and journaled
    /// (SQLite, WAL, synchronous=FULL) before the tool runs.
    /// </summary>
    public async Task<(double Unpaid, double Paid)> MeasureLatencyAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var wallet = Secp256k1Wallet.Generate();
        await _chain.FundAsync(wallet.Address, 1_000_000_000_000);
        using var client = new HttpClient();
        using var challenge = await PostAsync(client, null, cancellationToken);
        var offered = JsonNode.Parse(Convert.FromBase64String(challenge.Headers.GetValues("PAYMENT-REQUIRED").Single()))!;
        var (unpaid, paid) = (new List<double>(), new List<double>());
        for (var end = Stopwatch.GetTimestamp() + (long)(2 * duration.TotalSeconds * Stopwatch.Frequency); Stopwatch.GetTimestamp() < end; )
        {
            foreach (var (expected, times) in ((HttpStatusCode, List<double>)[])[(HttpStatusCode.PaymentRequired, unpaid), (HttpStatusCode.OK, paid)])
            {
                var started = Stopwatch.GetTimestamp();
                using var response = await PostAsync(client, expected == HttpStatusCode.OK ? Sign(offered, wallet) : null, cancellationToken);
                await response.Content.ReadAsByteArrayAsync(cancellationToken);
                times.Add(Stopwatch.GetElapsedTime(started).TotalMilliseconds);
                if (response.StatusCode != expected)
                {
                    throw new InvalidOperationException(
                        $"A benchmark call returned unexpected status {(int)response.StatusCode}: {await response.Content.ReadAsStringAsync(cancellationToken)}"
                    );
                }
            }
        }

        return (Median(unpaid), Median(paid));
    }

    private async Task<JsonNode> BuyAsync(int server, string url, string method, int concurrency, TimeSpan duration, CancellationToken cancellationToken)
    {
        var key = RandomNumberGenerator.GetHexString(64, lowercase: true);
        await _chain.FundAsync(Secp256k1Wallet.FromPrivateKey(Convert.FromHexString(key)).Address, 1_000_000_000_000);
        using var process = Process.GetProcessById(server);
        var before = process.TotalProcessorTime;
        var figures = await NodeScripts.RunAsync(
            "charge-client.mjs",
            [url, duration.TotalSeconds, concurrency, "0x" + key, Token, ChainId, _chain.Options.Token.Name, _chain.Options.Token.Version, method, Body],
            cancellationToken
        );
        process.Refresh();
        figures["processorMs"] = (process.TotalProcessorTime - before).TotalMilliseconds / figures["calls"]!.GetValue<int>();
        return figures;
    }

    private static double Median(List<double> times)
    {
        // Skip the first calls, which warm up both sides.
        var sorted = times.Skip(times.Count / 5).Order().ToList();
        return sorted[sorted.Count / 2];
    }

    private Task<HttpResponseMessage> PostAsync(HttpClient client, string? payment, CancellationToken cancellationToken)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_shop, "paid"))
        {
            Content = new StringContent(Body, new MediaTypeHeaderValue("application/json")),
        };
        if (payment is not null)
        {
            request.Headers.Add("PAYMENT-SIGNATURE", payment);
        }

        return client.SendAsync(request, cancellationToken);
    }

    private string Sign(JsonNode offered, Secp256k1Wallet wallet)
    {
        var accepted = offered["accepts"]![0]!;
        var (value, nonce, validBefore) = (
            accepted["amount"]!.GetValue<string>(),
            RandomNumberGenerator.GetBytes(32),
            DateTimeOffset.UtcNow.ToUnixTimeSeconds() + accepted["maxTimeoutSeconds"]!.GetValue<int>()
        );
        var payTo = Convert.FromHexString(accepted["payTo"]!.GetValue<string>().AsSpan(2));
        var authorization = new TransferAuthorization(wallet.Address, payTo, UInt128.Parse(value, CultureInfo.InvariantCulture), 0, (ulong)validBefore, nonce);
        return Convert.ToBase64String(
            Encoding.UTF8.GetBytes(
                new JsonObject
                {
                    ["x402Version"] = 2,
                    ["resource"] = offered["resource"]!.DeepClone(),
                    ["accepted"] = accepted.DeepClone(),
                    ["payload"] = new JsonObject
                    {
                        ["signature"] = Hex.Encode(wallet.SignDigest(authorization.Digest(_chain.TokenDomain))),
                        ["authorization"] = new JsonObject
                        {
                            ["from"] = Hex.Encode(wallet.Address.Span),
                            ["to"] = Hex.Encode(payTo),
                            ["value"] = value,
                            ["validAfter"] = "0",
                            ["validBefore"] = validBefore.ToString(CultureInfo.InvariantCulture),
                            ["nonce"] = Hex.Encode(nonce),
                        },
                    },
                }.ToJsonString()
            )
        );
    }
}
