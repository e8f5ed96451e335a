using System.Collections.Concurrent;
using System.Diagnostics;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// A private anvil chain with the test token and both escrows, deployed by our own client. The contract addresses are the same for every
/// chain id. The product reaches the chain through <see cref="Proxy"/>, which has the limits of a public node. This type's own methods talk to anvil directly,
/// and the proxy's lagging server sees their effects immediately. Disposing the chain kills both processes.
/// </summary>
internal sealed partial class LocalChain : IAsyncDisposable
{
    private static readonly TimeSpan ReceiptInterval = TimeSpan.FromMilliseconds(10);

    private readonly Process _anvil;
    private readonly EvmRpc _rpc;
    private int _minters;

    private LocalChain(Process anvil, Uri anvilUrl, ChainProxy proxy, ChainOptions options)
    {
        _anvil = anvil;
        AnvilUrl = anvilUrl;
        Proxy = proxy;
        Options = options;
        _rpc = new EvmRpc(options with { RpcUrl = anvilUrl });
    }

    /// <summary>The URL of anvil itself, without limits. It is for a test's setup and for third-party programs, never for the product.</summary>
    public Uri AnvilUrl { get; }

    /// <summary>The proxy at the RPC URL of <see cref="Options"/>.</summary>
    public ChainProxy Proxy { get; }

    /// <summary>The options that configure a peer for this chain.</summary>
    public ChainOptions Options { get; private set; }

    /// <summary>The JSON-RPC client for anvil itself, without limits.</summary>
    public IEvmNode Node => _rpc;

    /// <summary>A reader for this chain's state.</summary>
    public IChainReader Reader => new EvmChainReader(Options, _rpc);

    /// <summary>The EIP-712 domain of the test token.</summary>
    public TokenDomain TokenDomain => new(Options.Token.Name, Options.Token.Version, Options.ChainId, Options.Token.Address.Span);

    /// <summary>This chain's configuration in the format of a peer's <c>chains.json</c>. Only the legacy escrow is included.</summary>
    public string ChainsFile =>
        new JsonObject
        {
            ["chains"] = new JsonArray(
                new JsonObject
                {
                    ["chain"] = Options.Name,
                    ["chainId"] = Options.ChainId,
                    ["rpcUrl"] = Options.RpcUrl.ToString(),
                    ["confirmations"] = Options.Confirmations,
                    ["legacyEscrow"] = Hex.Encode(Options.LegacyEscrow!.Value.Span),
                    ["token"] = new JsonObject
                    {
                        ["address"] = Hex.Encode(Options.Token.Address.Span),
                        ["name"] = Options.Token.Name,
                        ["version"] = Options.Token.Version,
                        ["currency"] = Options.Token.Currency,
                    },
                }
            ),
        }.ToJsonString();

    /// <summary>Installs anvil and returns null, or returns the reason why anvil is unavailable.</summary>
    public static Task<string?> GetSkipReasonAsync() => NpmFolder.InstallAsync("anvil");

    /// <summary>Starts a chain, or skips the test if anvil is unavailable.</summary>
    /// <param name="chainId">The EIP-155 chain id.</param>
    /// <param name="confirmations">The number of confirmations to set in <see cref="Options"/>.</param>
    public static Task<LocalChain> StartAsync(ulong chainId, int confirmations = 0) => StartAsync(chainId, confirmations, chain => chain.DeployAsync());

    private static async Task<LocalChain> StartAsync(ulong chainId, int confirmations, Func<LocalChain, Task> install)
    {
        var missing = await GetSkipReasonAsync();
        Skip.If(missing is not null, missing);
        var anvil = Process.Start(
            new ProcessStartInfo(AnvilPath(), ["--host", "127.0.0.1", "--port", "0", "--chain-id", $"{chainId}", "--accounts", "1", "--prune-history", "1000"])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        ChainProxy? proxy = null;
        try
        {
            var anvilUrl = new Uri("http://" + await ListeningAsync(anvil));
            proxy = await ChainProxy.StartAsync(anvilUrl);
            var options = new ChainOptions
            {
                Name = "local",
                ChainId = chainId,
                RpcUrl = proxy.Url,
                Token = new ChainToken(new byte[20], "Test USD", "2", "USDC"),
                Confirmations = confirmations,
            };
            var chain = new LocalChain(anvil, anvilUrl, proxy, options);
            await install(chain);
            await proxy.SyncAsync();
            return chain;
        }
        catch
        {
            await (proxy?.DisposeAsync() ?? ValueTask.CompletedTask);
            anvil.Kill();
            anvil.Dispose();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        _rpc.Dispose();
        await Proxy.DisposeAsync();
        _anvil.Kill();
        await _anvil.WaitForExitAsync();
        _anvil.Dispose();
    }

    /// <summary>Derives a deterministic wallet from a label and funds it with ether for gas.</summary>
    public async Task<Secp256k1Wallet> WalletAsync(string label, ulong tokens = 0)
    {
        var wallet = Secp256k1Wallet.FromPrivateKey(Keccak256.Hash(Encoding.UTF8.GetBytes(label)));
        await FundAsync(wallet.Address, tokens);
        return wallet;
    }

    /// <summary>Funds an account with ether for gas and with tokens.</summary>
    public async Task FundAsync(ReadOnlyMemory<byte> address, ulong tokens)
    {
        await CallRpcAsync("anvil_setBalance", Hex.Encode(address.Span), "0x56bc75e2d63100000");
        if (tokens > 0)
        {
            await MintAsync(address, tokens);
        }
    }

    /// <summary>Gives an account tokens but no ether. Concurrent calls are safe, because each uses its own sender.</summary>
    public async Task MintAsync(ReadOnlyMemory<byte> address, ulong tokens)
    {
        var minter = await WalletAsync($"minter {Interlocked.Increment(ref _minters)}");
        Assert.True((await SendAsync(minter, Options.Token.Address, Abi.EncodeCall("mint(address,uint256)", address.ToArray(), tokens))).Succeeded);
    }

    /// <summary>
    /// Deploys the test token with the address and name of a well-known public token, so that clients with default settings can pay in it. Existing escrows and
    /// balances are not migrated.
    /// </summary>
    public async Task ImpersonateTokenAsync(string address, string name)
    {
        var deployer = await WalletAsync("deployer");
        var model = Hex.Encode((await DeployAsync(deployer, "TestToken", name, Options.Token.Version, "tUSD")).Span);
        await CallRpcAsync("anvil_setCode", address, (await CallRpcAsync("eth_getCode", model, "latest")).GetString()!);
        foreach (var slot in (string[])["0x0", "0x1", "0x2"])
        {
            // Copy the storage slots that hold the name, version and symbol.
            await CallRpcAsync("anvil_setStorageAt", address, slot, (await CallRpcAsync("eth_getStorageAt", model, slot, "latest")).GetString()!);
        }

        Options = Options with { Token = Options.Token with { Address = Convert.FromHexString(address.AsSpan(2)), Name = name } };
    }

    /// <summary>Returns an account's token balance in base units.</summary>
    public Task<BigInteger> TokensOfAsync(ReadOnlyMemory<byte> address) => Reader.GetTokenBalanceAsync(address, default);

    /// <summary>
    /// Signs and sends a transaction and waits for its receipt. The wallet must have no other transaction in flight. If the contract reverts, gas estimation
    /// throws an <see cref="EvmRpcException"/> with the revert reason.
    /// </summary>
    public async Task<EvmReceipt> SendAsync(IWallet from, ReadOnlyMemory<byte> to, byte[] data)
    {
        var gas = await _rpc.EstimateGasAsync(from.Address, to, data, default);
        var price = await _rpc.GetGasPriceAsync(default);
        var transaction = new Eip1559Transaction(
            Options.ChainId,
            await _rpc.GetTransactionCountAsync(from.Address, pending: true, default),
            price.PriorityFee,
            (2 * price.BaseFee) + price.PriorityFee,
            gas * 2,
            to,
            data
        ).Sign(from);
        await _rpc.SendRawTransactionAsync(transaction.Raw, default);
        for (var waiting = Stopwatch.StartNew(); waiting.Elapsed < HangGuard.Timeout; await Task.Delay(ReceiptInterval))
        {
            if (await _rpc.GetReceiptAsync(transaction.Hash, default) is { } receipt)
            {
                await Proxy.SyncAsync();
                return receipt;
            }
        }

        throw new TimeoutException("Timed out waiting for the transaction receipt.");
    }

    /// <summary>Advances the chain's clock and mines a block.</summary>
    public async Task AdvanceAsync(TimeSpan by)
    {
        await CallRpcAsync("evm_increaseTime", (long)by.TotalSeconds);
        await CallRpcAsync("evm_mine");
    }

    /// <summary>Mines blocks that count as confirmations. On Base's chain IDs, each block therefore advances the chain's clock by two seconds.</summary>
    public Task MineAsync(int blocks = 1) => CallRpcAsync("anvil_mine", RpcValue.Format((ulong)blocks), Options.ChainId is 8453 or 84532 ? "0x2" : "0x0");

    /// <summary>Stops all mining until the result is disposed. Transactions stay pending until the test calls <see cref="MineAsync"/>.</summary>
    public async Task<IAsyncDisposable> HoldTransactionsAsync()
    {
        var paused = await Proxy.PauseBlocksAsync();
        await CallRpcAsync("evm_setAutomine", false);
        return new Restorer(async () =>
        {
            await CallRpcAsync("evm_setAutomine", true);
            await paused.DisposeAsync();
        });
    }

    /// <summary>Returns the timestamp of the latest block, in Unix seconds.</summary>
    public async Task<ulong> NowAsync() => RpcValue.ReadUInt64((await CallRpcAsync("eth_getBlockByNumber", "latest", false)).GetProperty("timestamp"));

    /// <summary>Calls any JSON-RPC method on anvil. After one of anvil's own methods, the lagging server catches up.</summary>
    public async Task<JsonElement> CallRpcAsync(string method, params object[] arguments)
    {
        // anvil leaves a gap in its chain if it mines during a revert.
        await using var paused = method is "evm_revert" or "anvil_reorg" ? await Proxy.PauseBlocksAsync() : null;
        var result = await _rpc.InvokeAsync(method, default, arguments);
        if (!method.StartsWith("eth_", StringComparison.Ordinal))
        {
            await Proxy.SyncAsync();
        }

        return result;
    }

    private async Task DeployAsync()
    {
        var deployer = await WalletAsync("deployer");
        var token = await DeployAsync(deployer, "TestToken", Options.Token.Name, Options.Token.Version, "tUSD");
        Options = Options with { Token = Options.Token with { Address = token } };
        await DeployEscrowsAsync();
    }

    /// <summary>Deploys this project's own escrow in both domains, and adds them to <see cref="Options"/>.</summary>
    public async Task DeployEscrowsAsync()
    {
        var deployer = await WalletAsync("deployer");
        Options = Options with
        {
            Escrow = await DeployAsync(deployer, "PaymentEscrow", VoucherDomain.Native),
            LegacyEscrow = await DeployAsync(deployer, "PaymentEscrow", VoucherDomain.TempoStream),
        };
    }

    private async Task<ReadOnlyMemory<byte>> DeployAsync(IWallet deployer, string contract, params string[] texts)
    {
        var arguments = Abi.Encode(string.Join(',', texts.Select(_ => "string")), [.. texts]);
        var receipt = await SendAsync(deployer, ReadOnlyMemory<byte>.Empty, [.. Contracts.BytecodeOf(contract), .. arguments]);
        Assert.True(receipt.Succeeded);
        return receipt.Contract!.Value;
    }

    private static async Task<string> ListeningAsync(Process anvil)
    {
        using var timeout = new CancellationTokenSource(HangGuard.Program);
        _ = anvil.StandardError.BaseStream.CopyToAsync(Stream.Null);
        while (await anvil.StandardOutput.ReadLineAsync(timeout.Token) is { } line)
        {
            if (line.StartsWith("Listening on ", StringComparison.Ordinal))
            {
                _ = anvil.StandardOutput.BaseStream.CopyToAsync(Stream.Null);
                return line["Listening on ".Length..].Trim();
            }
        }

        throw new InvalidOperationException("anvil exited before it started listening.");
    }

    // npm has one anvil package per platform. A lock file that lists one of them can be installed only on that platform.
    private static string AnvilPath() => Path.Combine(NpmFolder.PathOf("anvil"), "node_modules", "@foundry-rs", "anvil-linux-amd64", "bin", "anvil");
}

/// <summary>Local chains shared by the tests of a class, one per chain id. Tests are isolated by using separate accounts.</summary>
public sealed class AnvilFixture : IAsyncLifetime
{
    private readonly ConcurrentDictionary<ulong, Lazy<Task<LocalChain>>> _chains = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var started in _chains.Values.Where(c => c.IsValueCreated && c.Value.IsCompletedSuccessfully))
        {
            await (await started.Value).DisposeAsync();
        }
    }

    /// <summary>Returns the chain with the given id, or skips the test if anvil is unavailable.</summary>
    internal Task<LocalChain> ChainAsync(ulong chainId) => _chains.GetOrAdd(chainId, id => new(() => LocalChain.StartAsync(id))).Value;
}
