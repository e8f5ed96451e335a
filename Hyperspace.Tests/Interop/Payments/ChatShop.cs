using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Micropayments.Charge;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>A peer that sells models over HTTP on a Base-like chain, shared by the tests of a class. Tests are isolated by separate payers.</summary>
public sealed class ChatShop : IAsyncLifetime
{
    internal const ulong Funds = 1_000_000;
    internal const ulong Deposit = 100_000;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-test-");
    private PeerProcess? _peer;

    internal HttpClient Http { get; } = new();

    internal LocalChain Chain { get; private set; } = null!;

    internal ScriptedModelHost Models => (ScriptedModelHost)_peer!.Services.GetRequiredService<IModelHost>();

    internal string Path { get; set; } = "/v1/chat";

    internal Uri Url => new(_peer!.PayUrl!, Path);

    internal IReadOnlyActorRegistry Registry => _peer!.Services.GetRequiredService<IReadOnlyActorRegistry>();

    internal ReadOnlyMemory<byte> Wallet => _peer!.Services.GetRequiredService<PeerIdentity>().Wallet.Address;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        Http.Dispose();
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (Chain?.DisposeAsync() ?? ValueTask.CompletedTask);
        _directory.Delete(recursive: true);
    }

    /// <summary>Returns the body of a request for a script of <see cref="ScriptedModelHost"/>.</summary>
    internal static string CreateBody(string script, bool stream = true, string model = "scripted") =>
        JsonSerializer.Serialize(
            new
            {
                model,
                stream,
                max_tokens = 1000,
                messages = new[] { new { role = "user", content = script } },
            }
        );

    internal static JsonNode? Decode(HttpResponseMessage response, string header) =>
        response.Headers.TryGetValues(header, out var values) ? X402Headers.Read(values.Single()) : null;

    /// <summary>Starts the peer if necessary, and returns a payer that has tokens and has approved Permit2.</summary>
    internal async Task<Payer> CreatePayerAsync(string label)
    {
        if (_peer is null)
        {
            Chain = await LocalChain.StartBaseAsync();
            await Chain.DeployEscrowsAsync();
            await RestartAsync();
        }

        var approval = TokenCalls.Approve(Permit2Authorization.Permit2.Span, ulong.MaxValue);
        await Chain.SendAsync(await Chain.WalletAsync(label, Funds), Chain.Options.Token.Address, approval);
        return new Payer(label);
    }

    internal async Task RestartAsync()
    {
        // Credentials are bound to the URL.
        var port = _peer?.PayUrl!.Port ?? PaidPair.FreePort();
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        _peer = await PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = _directory.FullName,
                Chains = [Chain.Options],
                Pay = new PayOptions { Listen = new(IPAddress.Loopback, port) },
            },
            apiPort: 0,
            LogSettings.FromEnvironment(),
            default,
            configureServices: services => services.AddSingleton<IModelHost>(s => new ScriptedModelHost(s.GetRequiredService<ModelHost>()))
        );
        await Chain.FundAsync(Wallet, 0);
        await Eventually.TrueAsync(async () => Decode(await PostAsync(CreateBody("0 stop")), X402Headers.Required) is not null);
    }

    /// <summary>Sells the models of a real backend.</summary>
    internal Task SellAsync(Uri backend, ModelPrice price) =>
        Registry.Get<ActorKeys.Models>().Ask<SoldModels>(new ModelCommands.Sell(backend, [], price, new(Audience.Public)), HangGuard.Timeout);

    /// <summary>Sends a request, and returns when the response's headers have arrived.</summary>
    internal async Task<HttpResponseMessage> PostAsync(string body, params (string Name, string Value)[] headers)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, Url) { Content = new StringContent(body) };
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return await Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>Returns the header of an x402 <c>upto</c> payment for a request.</summary>
    internal async Task<(string, string)> SignPermitAsync(Payer payer, string body)
    {
        using var challenge = await PostAsync(body);
        return (X402Headers.Signature, X402Headers.Write(payer.Upto(Assert.Single(Decode(challenge, X402Headers.Required)!["accepts"]!.AsArray())!)));
    }

    /// <summary>
    /// Journals an accepted permit without an outcome, as a crash leaves it, and restarts the peer. Returns the permit's header. The payer's allowance covers
    /// only this permit, so the permit fails the checks for a new payment.
    /// </summary>
    internal async Task<(string, string)> InterruptPermitAsync(Payer payer, string body, string fingerprint)
    {
        var offer = await Eventually.PollAsync(
            async () => Decode(await PostAsync(body), X402Headers.Required)!["accepts"]!.AsArray()[^1]!,
            last => (string?)last["scheme"] == "upto"
        );
        var micro = ulong.Parse((string)offer["amount"]!, provider: null);
        var token = Chain.Options.Token.Address;
        await Chain.SendAsync(payer.Wallet, token, TokenCalls.Approve(Permit2Authorization.Permit2.Span, micro));

        var authorization = payer.Authorization(0, micro, DateTimeOffset.UtcNow, Chain.Options.ChainId) with { Token = Hex.Encode(token.Span) };
        var accept = new ChargeCommands.Accept(payer.Key, authorization, fingerprint, null, authorization.Value);
        await Registry.Get<ActorKeys.Charges>().Ask<ChargeAccepted>(accept, HangGuard.Timeout);
        await RestartAsync();
        return (X402Headers.Signature, X402Headers.Write(payer.Upto(offer, p => p with { Transfer = p.Transfer with { Nonce = new byte[32] } })));
    }

    /// <summary>Settles a payer's permits, and returns the total that has left its wallet.</summary>
    internal async Task<ulong> SettleAsync(Payer payer)
    {
        var charges = Registry.Get<ActorKeys.Charges>();
        await Eventually.TrueAsync(async () => (await charges.Ask<ChargeView>(new ChargeCommands.Settle(payer.Key), HangGuard.Timeout)).Unsettled.IsZero);
        return Funds - (ulong)await Chain.TokensOfAsync(payer.Wallet.Address);
    }

    /// <summary>Opens a channel in the escrow that mppx uses.</summary>
    internal async Task<ChannelId> OpenChannelAsync(Payer payer)
    {
        var (escrow, token) = (Chain.Options.LegacyEscrow!.Value, Chain.Options.Token.Address);
        await Chain.SendAsync(payer.Wallet, token, TokenCalls.Approve(escrow.Span, Deposit));
        await Chain.SendAsync(payer.Wallet, escrow, EscrowCalls.Open(Wallet.Span, token.Span, Deposit, new byte[32], new byte[20]));
        object[] terms = [payer.Wallet.Address.ToArray(), Wallet.ToArray(), token.ToArray(), new byte[32], new byte[20], escrow.ToArray(), 8453];
        return ChannelIds.ToId(Keccak256.Hash(Abi.Encode("address,address,address,bytes32,address,address,uint256", terms)));
    }

    /// <summary>Returns the header of an MPP session credential for a request.</summary>
    internal async Task<(string, string)> SignVoucherAsync(Payer payer, ChannelId channel, string body, ulong cumulative, string action = "voucher")
    {
        using var response = await PostAsync(body);
        var challenge = MppChallenge.ReadAll(response.Headers.NonValidated["WWW-Authenticate"]).Single(offer => offer.Method == "tempo");
        var domain = new VoucherDomain(VoucherDomain.TempoStream, Chain.Options.ChainId, Chain.Options.LegacyEscrow!.Value.Span);
        var payload = new JsonObject
        {
            ["action"] = action,
            ["channelId"] = channel.Value,
            ["cumulativeAmount"] = $"{cumulative}",
            ["signature"] = Hex.Encode(payer.Wallet.SignDigest(domain.ComputeDigest(ChannelIds.ToBytes(channel), cumulative))),
        };
        return ("Authorization", new MppCredential(challenge, payload, null).ToHeader());
    }

    internal Task<PayeeChannelView> GetChannelAsync(ChannelId channel) =>
        Registry.Get<ActorKeys.PayeeChannels>().Ask<PayeeChannelView>(new PayeeChannelCommands.Get(channel, null), HangGuard.Timeout);
}
