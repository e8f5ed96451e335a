using System.Text.Json.Nodes;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Micropayments.Quotas;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.CommandLine;

public sealed class ChainDeployTests : IDisposable
{
    private const string Address = "0x6E8b807BaCd40D68Ce7959dbA9aDF32B56eac503";
    private const ulong ChainId = 31337;

    private readonly string _stopped = Directory.CreateTempSubdirectory("hyperspace-deploy-").FullName;

    public void Dispose() => Directory.Delete(_stopped, recursive: true);

    // A change to the contract or the compiler moves the address, and peers of different versions then disagree about it.
    [Fact]
    public void Escrow_address_is_the_published_address() => Assert.Equal(Address, EvmAddress.Checksummed(EscrowDeployment.Address.Span));

    [SkippableFact]
    public async Task Missing_gas_and_a_missing_deployer_are_reported()
    {
        await using var chain = await LocalChain.StartAsync(ChainId);
        var wallet = IdentityStore.LoadOrCreate(_stopped, TimeProvider.System).Wallet.Address;

        var noGas = await EscrowDeployment.PlanAsync(chain.Options, wallet, default);
        await chain.CallRpcAsync("anvil_setCode", EscrowDeployment.Deployer, "0x");
        var noDeployer = await EscrowDeployment.PlanAsync(chain.Options, wallet, default);

        Assert.Matches($@"Send 0\.\d+ ETH to {EvmAddress.Checksummed(wallet.Span)}", noGas.Refusal!.Message);
        Assert.Contains("has no CREATE2 deployer", noDeployer.Refusal!.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Two_peers_agree_on_the_escrow_after_one_transaction_and_use_it_without_a_restart()
    {
        await using var chain = await LocalChain.StartAsync(ChainId);
        await using var peers = await TradingPeers.StartAsync();
        var (buyer, seller) = (peers.Buyer, peers.Seller.Peer);
        await chain.FundAsync(GetWallet(buyer), 1_000_000);
        await chain.FundAsync(IdentityStore.LoadOrCreate(_stopped, TimeProvider.System).Wallet.Address, 0);

        var stopped = await DeployAsync(chain, _stopped, "--yes");
        var unconfirmed = await DeployAsync(chain, buyer.DataDirectory);
        Assert.Contains("only a running peer", stopped.Errors, StringComparison.Ordinal);
        Assert.Contains("Pass --yes", unconfirmed.Errors, StringComparison.Ordinal);
        Assert.Null(ChainsFile.Read(null, buyer.DataDirectory)[0].Escrow);

        var first = await DeployAsync(chain, buyer.DataDirectory, "--yes");
        var second = await DeployAsync(chain, seller.DataDirectory);
        Assert.Equal(("", ""), (first.Errors, second.Errors));
        Assert.Contains($"already exists on local at {Address}", second.Output, StringComparison.Ordinal);
        Assert.Equal(1UL, await chain.Node.GetTransactionCountAsync(GetWallet(buyer), pending: true, default));

        var fee = (await Cli.RunAsync(null, "ledger", "export", "--data", buyer.DataDirectory)).Output.Split("\r\n")[1].Split(',');
        Assert.Equal(("fee", "31337", 66), (fee[2], fee[7], fee[8].Length));
        Assert.Contains($"Transaction: {fee[8]}", first.Output, StringComparison.Ordinal);

        var open = new JsonObject
        {
            ["payee"] = seller.PeerId,
            ["budget"] = 0.5m,
            ["chain"] = ChainId,
        };
        await TradingPeers.ResultAsync(buyer, "micropayments.channel.open", open);
        Assert.Equal(500_000, await chain.TokensOfAsync(EscrowDeployment.Address));
    }

    [ThoroughFact]
    public async Task Concurrent_requests_share_one_transaction_and_a_reset_chain_gets_another()
    {
        await using var chain = await LocalChain.StartAsync(ChainId);
        var peer = new PeerProcessFixture { Configure = options => options with { Chains = [chain.Options] } };
        await peer.InitializeAsync();
        try
        {
            await chain.FundAsync(GetWallet(peer), 0);
            foreach (var transactions in (ulong[])[1, 2])
            {
                await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => TradingPeers.ResultAsync(peer, "wallet.deployEscrow", new() { ["chainId"] = ChainId })));

                Assert.True((await EscrowDeployment.PlanAsync(chain.Options, GetWallet(peer), default)).Exists);
                Assert.Equal(transactions, await chain.Node.GetTransactionCountAsync(GetWallet(peer), pending: true, default));
                await chain.CallRpcAsync("anvil_setCode", Address, "0x");
                await chain.CallRpcAsync("anvil_setNonce", Address, "0x0");
            }
        }
        finally
        {
            await peer.DisposeAsync();
        }
    }

    private static ReadOnlyMemory<byte> GetWallet(PeerProcessFixture peer) => peer.Services.GetRequiredService<PeerIdentity>().Wallet.Address;

    private static async Task<CliResult> DeployAsync(LocalChain chain, string data, params string[] options)
    {
        await File.WriteAllTextAsync(Path.Combine(data, ChainsFile.Name), chain.ChainsFile);
        return await Cli.RunAsync(null, ["chain", "deploy", "--data", data, .. options]);
    }
}
