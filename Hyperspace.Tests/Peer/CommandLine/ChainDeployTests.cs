using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

[ThoroughClass]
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
    [Nightly]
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
    [Nightly]
    public async Task Two_peers_agree_on_the_escrow_after_one_transaction_and_use_it_without_a_restart()
    {
        await using var chain = await LocalChain.StartAsync(ChainId);
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, _) = await network.StartTradeAsync(areStrangers: true);
        await chain.FundAsync(buyer.GetWallet().Address, 1_000_000);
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
        Assert.Equal(1UL, await chain.Node.GetTransactionCountAsync(buyer.GetWallet().Address, pending: true, default));

        var fee = (await Cli.RunAsync(null, "ledger", "export", "--data", buyer.DataDirectory)).Output.Split("\r\n")[1].Split(',');
        Assert.Equal(("fee", "31337", 66), (fee[2], fee[7], fee[8].Length));
        Assert.Contains($"Transaction: {fee[8]}", first.Output, StringComparison.Ordinal);

        await buyer.OpenChannelAsync(seller, 0.5m, (int)ChainId);
        Assert.Equal(500_000, await chain.TokensOfAsync(EscrowDeployment.Address));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Concurrent_requests_share_one_transaction_and_a_reset_chain_gets_another()
    {
        await using var chain = await LocalChain.StartAsync(ChainId);
        await using var network = TestNetwork.OnRealTime();
        var peer = await network.StartAsync("deployer", options => options with { Chains = [chain.Options] });
        await chain.FundAsync(peer.GetWallet().Address, 0);
        foreach (var transactions in (ulong[])[1, 2])
        {
            await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => peer.CallAsync("wallet.deployEscrow", new { chainId = ChainId })));

            await chain.Proxy.SyncAsync();
            Assert.True((await EscrowDeployment.PlanAsync(chain.Options, peer.GetWallet().Address, default)).Exists);
            Assert.Equal(transactions, await chain.Node.GetTransactionCountAsync(peer.GetWallet().Address, pending: true, default));
            await chain.CallRpcAsync("anvil_setCode", Address, "0x");
            await chain.CallRpcAsync("anvil_setNonce", Address, "0x0");
        }
    }

    private static async Task<CliResult> DeployAsync(LocalChain chain, string data, params string[] options)
    {
        await File.WriteAllTextAsync(Path.Combine(data, ChainsFile.Name), chain.ChainsFile);
        return await Cli.RunAsync(null, ["chain", "deploy", "--data", data, .. options]);
    }
}
