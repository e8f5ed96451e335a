using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Tests.Interop;

internal sealed partial class LocalChain
{
    /// <summary>
    /// Starts a chain that resembles Base, or skips the test if anvil is unavailable. The chain has Base's chain ID, and the test token, the batch-settlement
    /// stand-ins and Multicall3 at their public addresses. It has none of this project's own escrows until <see cref="DeployEscrowsAsync"/> is called.
    /// </summary>
    public static async Task<LocalChain> StartBaseAsync(int confirmations = 0)
    {
        var missing = await NpmFolder.InstallAsync("payments");
        Skip.If(missing is not null, missing);
        return await StartAsync(8453, confirmations, chain => chain.InstallBaseContractsAsync());
    }

    /// <summary>Returns the <c>chains.json</c> for a chain from <see cref="StartBaseAsync"/>.</summary>
    public string BaseChainsFile(Uri? facilitatorUrl = null, ReadOnlyMemory<byte>? payout = null)
    {
        var chain = new JsonObject
        {
            ["chain"] = Options.Name,
            ["rpcUrl"] = Options.RpcUrl.ToString(),
            ["confirmations"] = Options.Confirmations,
            ["batchEscrow"] = true,

            // Always set, so that a test never uses a public default.
            ["facilitatorUrl"] = facilitatorUrl?.ToString() ?? "none",
        };
        if (payout is { } address)
        {
            chain["payout"] = Hex.Encode(address.Span);
        }

        return new JsonObject { ["chains"] = new JsonArray(chain) }.ToJsonString();
    }

    private async Task InstallBaseContractsAsync()
    {
        var installed = await NpmFolder.RunScriptAsync("payments", "base-chain.mjs", AnvilUrl.ToString());
        var token = Convert.FromHexString(installed["token"]!.GetValue<string>().AsSpan(2));
        Options = Options with { Name = "base", Token = new ChainToken(token, "USD Coin", "2", "USDC"), UsesBatchEscrow = true };
    }
}
