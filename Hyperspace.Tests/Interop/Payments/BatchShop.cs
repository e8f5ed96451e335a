using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Process;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>
/// A peer that sells one tool over HTTP on a Base-like chain, shared by the tests of a class. The tool returns its run number and parameters, and fails if the
/// query is <c>fail</c>. Tests are isolated by separate payers.
/// </summary>
public sealed class BatchShop : IAsyncLifetime
{
    internal const ulong Price = 10_000;
    internal const ulong Funds = 1_000_000;
    internal static readonly byte[] Payout = [.. Enumerable.Repeat((byte)0xb5, 20)];
    private readonly BaseChainFixture _base = new();
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-test-");
    private WebApplication? _tool;
    private PeerProcess? _peer;
    private bool _usesFacilitator;
    private int _runs;

    internal IChainSettings Settings => _peer!.Services.GetRequiredService<IChainSettings>();

    internal HttpClient Http { get; } = new();

    internal LocalChain Chain { get; private set; } = null!;

    internal int Runs => _runs;

    internal Uri Url => new(_peer!.PayUrl!, "/pay/docs");

    internal ReadOnlyMemory<byte> Wallet => _peer!.Services.GetRequiredService<PeerIdentity>().Wallet.Address;

    internal IReadOnlyActorRegistry Registry => _peer!.Services.GetRequiredService<IReadOnlyActorRegistry>();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        Http.Dispose();
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_tool?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _base.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    internal async Task<Uri> GetFacilitatorUrlAsync() => (await GetFacilitatorAsync()).Url;

    internal Task<Facilitator> GetFacilitatorAsync() => _base.FacilitatorAsync();

    /// <summary>Starts the peer if necessary, removes its gas, and returns a buyer that has tokens but no gas.</summary>
    internal async Task<BatchBuyer> CreateBuyerAsync(string label, bool useFacilitator = true, ulong funds = Funds)
    {
        if (_peer is null || useFacilitator != _usesFacilitator)
        {
            _usesFacilitator = useFacilitator;
            await RestartAsync();
        }

        await Chain.CallRpcAsync("anvil_setBalance", Hex.Encode(Wallet.Span), "0x0");
        var buyer = new BatchBuyer(label, Chain.Options, Wallet, Payout);
        await Chain.MintAsync(buyer.Terms.Payer.Memory, funds);
        return buyer;
    }

    internal async Task RestartAsync()
    {
        Chain = await _base.ChainAsync();
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        _peer = await PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = _directory.FullName,
                Chains = [Chain.Options with { FacilitatorUrl = _usesFacilitator ? await GetFacilitatorUrlAsync() : null, PayoutAddress = Payout }],
                Pay = new PayOptions { Listen = new(IPAddress.Loopback, 0) },
            },
            apiPort: 0,
            default
        );
        if (_tool is null)
        {
            await RegisterToolAsync();
        }

        // The first response can precede the escrow's verification on a loaded machine.
        await Eventually.TrueAsync(async () =>
            !_usesFacilitator || (await SendAsync(null)).Required?["accepts"]!.AsArray().Any(a => (string?)a!["scheme"] == "batch-settlement") == true
        );
    }

    internal Task<BatchResponse> SendAsync(JsonObject? payload, string query = "lighthouse", string? key = null) =>
        PayAsync(payload is null ? null : X402Headers.Write(BatchBuyer.ToPayment(payload, Price)), query, key);

    /// <summary>Sends a request with a <c>PAYMENT-SIGNATURE</c> header of any scheme.</summary>
    internal async Task<BatchResponse> PayAsync(string? payment, string query = "lighthouse", string? key = null, string tool = "docs")
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(Url, tool))
        {
            Content = new StringContent(JsonSerializer.Serialize(new { query })),
        };
        if (payment is not null)
        {
            request.Headers.Add(X402Headers.Signature, payment);
        }

        if (key is not null)
        {
            request.Headers.Add("Idempotency-Key", key);
        }

        using var response = await Http.SendAsync(request);
        return new((int)response.StatusCode, await response.Content.ReadAsStringAsync(), Decode(X402Headers.Required), Decode(X402Headers.Response));

        JsonNode? Decode(string name) => response.Headers.TryGetValues(name, out var values) ? JsonNode.Parse(Convert.FromBase64String(values.Single())) : null;
    }

    private async Task RegisterToolAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls($"http://{IPAddress.Loopback}:0");
        _tool = builder.Build();
        _tool.Run(async context =>
        {
            using var reader = new StreamReader(context.Request.Body);
            var parameters = await reader.ReadToEndAsync();
            context.Response.StatusCode = parameters.Contains("\"fail\"", StringComparison.Ordinal) ? 500 : 200;
            await context.Response.WriteAsync($"run {Interlocked.Increment(ref _runs)}: {parameters}");
        });
        await _tool.StartAsync();
        var register = new ToolCommands.Register(
            new ToolDefinition("docs", "Searches the docs", ["search"], """{"type":"object","required":["query"]}""", Amount.MicroUsdc(Price)),
            new ToolProvider("http", JsonSerializer.Serialize(new { url = _tool.Urls.First() }))
        )
        {
            Audience = new(Audience.Public),
        };
        Assert.IsType<ToolRegistered>(await Registry.Get<ActorKeys.Tools>().Ask<object>(register, HangGuard.Timeout));
    }
}

/// <summary>A response with its decoded <c>PAYMENT-REQUIRED</c> and <c>PAYMENT-RESPONSE</c> headers.</summary>
internal sealed record BatchResponse(int Status, string Body, JsonNode? Required, JsonNode? Receipt)
{
    /// <summary>The x402 error code without its prefix, the amount charged on the channel so far, or else the status code.</summary>
    public string Summary =>
        ((string?)Required?["error"])?.Replace("invalid_batch_settlement_evm_", "", StringComparison.Ordinal)
        ?? (string?)Receipt?["extra"]?["channelState"]?["chargedCumulativeAmount"]
        ?? $"HTTP {Status}";
}
