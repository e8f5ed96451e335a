using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.CommandLine;

[ThoroughClass]
public sealed class WalletCommandTests(BaseChainFixture fixture) : IClassFixture<BaseChainFixture>, IDisposable
{
    private const string Payout = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";

    private readonly string _data = Directory.CreateTempSubdirectory("hyperspace-wallet-").FullName;

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [SkippableFact]
    [Nightly]
    public async Task Fund_and_payout_configure_a_running_peer()
    {
        var chain = await fixture.ChainAsync();
        await chain.MineAsync(KnownChains.Base.Confirmations);
        var peer = new PeerProcessFixture();
        await peer.InitializeAsync();
        try
        {
            var address = (string)(await peer.CallAsync("wallet.get"))["result"]!["address"]!;
            await chain.MintAsync(EvmAddress.TryParse(address), 2_500_000);

            var fund = await Cli.RunAsync(null, "wallet", "fund", "--rpc-url", chain.Options.RpcUrl.ToString(), "--data", peer.DataDirectory);
            var payout = await Cli.RunAsync(null, "wallet", "payout", Payout.ToLowerInvariant(), "--data", peer.DataDirectory);

            Assert.Equal((0, "", 0, ""), (fund.ExitCode, fund.Errors, payout.ExitCode, payout.Errors));
            Assert.All([address, "never been run on a public chain", "holds 2.5 USDC"], text => Assert.Contains(text, fund.Output, StringComparison.Ordinal));
            Assert.Contains(TerminalQrCode.Draw(address, useColors: false), fund.Output, StringComparison.Ordinal);
            Assert.Contains("offline for less than 7 days", payout.Output, StringComparison.Ordinal);
            var shown = (await peer.CallAsync("wallet.get"))["result"]!["chains"]!.AsArray().Single()!;

            // A chain on loopback gets no public facilitator.
            Assert.Equal((2.5m, Payout, false), ((decimal)shown["balance"]!, (string?)shown["payout"], (bool)shown["facilitator"]!));
        }
        finally
        {
            await peer.DisposeAsync();
        }
    }

    [SkippableFact]
    [Nightly]
    public async Task Payout_warns_of_the_minimum_and_keeps_a_token_only_for_its_facilitator()
    {
        const string Token = "LIVE_API_KEY:0123456789abcdef:fedcba9876543210";
        var (chain, facilitator) = (await fixture.ChainAsync(), await fixture.FacilitatorAsync());
        await chain.MineAsync(KnownChains.Base.Confirmations);
        await facilitator.SetLimitsAsync(new { token = Token });
        string[] command = ["wallet", "payout", Payout, "--rpc-url", chain.Options.RpcUrl.ToString(), "--data", _data, "--facilitator-url"];

        var first = await Cli.RunAsync(null, [.. command, facilitator.Url.ToString(), "--facilitator-token", Token]);
        var saved = await File.ReadAllTextAsync(Path.Combine(_data, "chains.json"));
        var moved = await Cli.RunAsync(null, [.. command, facilitator.Url + "other"]);

        Assert.Matches(@"minimum\s+payment\s+is\s+0.0015", first.Output);
        Assert.Contains(Token, saved, StringComparison.Ordinal);
        Assert.DoesNotContain("0123456789abcdef", first.Output + first.Errors, StringComparison.Ordinal);
        Assert.Matches(@"requires\s+credentials", moved.Output);
    }

    [SkippableFact]
    [Nightly]
    public async Task Node_of_another_chain_is_refused_and_nothing_is_saved()
    {
        var chain = await fixture.ChainAsync();

        var fund = await Cli.RunAsync(null, "wallet", "fund", "--testnet", "--rpc-url", chain.Options.RpcUrl.ToString(), "--data", _data);

        Assert.Equal((1, ""), (fund.ExitCode, fund.Output));
        Assert.Contains("serves chain 8453 instead", fund.Errors, StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(_data, "chains.json")));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Fund_waits_until_the_balance_covers_a_deposit_while_the_peer_is_stopped()
    {
        var chain = await fixture.ChainAsync();
        var wallet = IdentityStore.LoadOrCreate(_data, TimeProvider.System).Wallet.Address;
        await chain.MintAsync(wallet, 9_999);
        await chain.MineAsync(KnownChains.Base.Confirmations);
        using var fund = Cli.Start(null, "wallet", "fund", "--json", "--rpc-url", chain.Options.RpcUrl.ToString(), "--data", _data);
        try
        {
            var configured = JsonNode.Parse((await fund.StandardOutput.ReadLineAsync().WaitAsync(HangGuard.Timeout))!)!;
            Assert.Contains("at least 0.01 USDC", await fund.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            await chain.MintAsync(EvmAddress.TryParse((string?)configured["address"]), 1);
            var funded = await Cli.WaitForExitAsync(fund);

            Assert.Equal((0.009999m, 0, 0.01m), ((decimal)configured["balance"]!, funded.ExitCode, (decimal)JsonNode.Parse(funded.Output)!["balance"]!));
        }
        finally
        {
            fund.Kill();
        }
    }

    [ThoroughFact]
    public async Task Dead_node_gives_an_unknown_balance_and_its_url_stays_secret()
    {
        await File.WriteAllTextAsync(Path.Combine(_data, "chains.json"), """{"chains":[{"chain":"base-sepolia","rpcUrl":"http://127.0.0.1:9/s3cret"}]}""");

        var balance = await Cli.RunAsync(null, "wallet", "balance", "--data", _data);

        Assert.Equal(1, balance.ExitCode);
        Assert.Matches(@"no value\)\s+balance +unknown", balance.Output);
        Assert.Contains("Check rpcUrl", balance.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", balance.Output + balance.Errors, StringComparison.Ordinal);
    }

    [SkippableFact]
    [Nightly]
    public async Task Missing_token_contract_is_named()
    {
        var chain = (await fixture.ChainAsync()).Options with { Token = KnownChains.BaseSepolia.Token! };

        var status = await ChainStatus.ReadAsync(chain, new byte[20], HangGuard.Timeout, default);

        Assert.Contains("no token contract at 0x036C", status.Problem, StringComparison.Ordinal);
    }

    [ThoroughTheory]
    [InlineData("0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAee", "typo")]
    [InlineData("0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913", "earnings would be lost")]
    public async Task Mistyped_address_or_token_contract_is_refused_as_payout(string address, string error)
    {
        var payout = await Cli.RunAsync(null, "wallet", "payout", address, "--data", _data);

        Assert.Contains(error, payout.Errors, StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(_data, "chains.json")));
    }

    [ThoroughFact]
    public async Task Payout_states_the_shorter_offline_limit_of_our_own_escrow()
    {
        await File.WriteAllTextAsync(Path.Combine(_data, "chains.json"), $$"""{"chains":[{"chain":"base","escrow":"{{Payout}}"}]}""");

        Assert.Contains("less than 15 minutes", (await Cli.RunAsync(null, "wallet", "payout", "--data", _data)).Output, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Exported_key_is_imported_into_a_new_directory_and_stays_encrypted()
    {
        var wallet = IdentityStore.LoadOrCreate(_data, TimeProvider.System).Wallet;
        var password = new Dictionary<string, string> { [WalletPassword.Variable] = "correct horse" };
        var (file, other) = (Path.Combine(_data, "exported.json"), Path.Combine(_data, "other"));

        Assert.Equal("", (await Cli.RunAsync(password, "wallet", "export", file, "--data", _data)).Errors);
        Assert.Equal("", (await Cli.RunAsync(password, "wallet", "import", file, "--data", other)).Errors);

        Assert.Equal(wallet.Address.ToArray(), IdentityStore.FindWalletAddress(other));
        Assert.True(IdentityStore.IsWalletEncrypted(other));
    }

    [ThoroughFact]
    public async Task Encrypted_key_leaves_no_plain_copy_and_starts_a_background_peer_only_with_its_password()
    {
        var wallet = (Secp256k1Wallet)IdentityStore.LoadOrCreate(_data, TimeProvider.System).Wallet;
        var password = new Dictionary<string, string> { [WalletPassword.Variable] = "correct horse" };
        string[] start = ["start", "--detach", "--json", "--data", _data, "--listen", "/ip4/127.0.0.1/tcp/0", "--api-port", "0", "--local-tools", "none"];

        Assert.Equal(0, (await Cli.RunAsync(password, "wallet", "encrypt", "--data", _data)).ExitCode);

        var key = Convert.ToHexStringLower(wallet.ExportPrivateKey());
        Assert.All(Directory.GetFiles(_data), file => Assert.DoesNotContain(key, File.ReadAllText(file), StringComparison.Ordinal));
        Assert.Contains(
            LockedWallet.PasswordRequired,
            (string?)JsonNode.Parse((await Cli.RunAsync(null, start)).Output)!["error"]!["message"],
            StringComparison.Ordinal
        );
        try
        {
            var started = await Cli.RunAsync(password, start);
            Assert.Equal(wallet.Address.ToArray(), EvmAddress.TryParse((string?)JsonNode.Parse(started.Output)!["walletAddress"]));
        }
        finally
        {
            await Cli.RunAsync(null, "stop", "--data", _data);
        }
    }
}
