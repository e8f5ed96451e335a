using System.Text;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.Common;

/// <summary>Keeps test tokens and real money in separate data directories, because the ledger counts both as USDC. Ignores custom chains.</summary>
internal static class ChainMode
{
    private const string Testnet = "testnet";
    private const string Mainnet = "mainnet";

    /// <summary>Checks that the chains are either all testnets or all mainnets, and that the peer has never run with the other kind.</summary>
    /// <exception cref="CommandException">The chains would mix test tokens and real money.</exception>
    public static void Validate(IReadOnlyList<ChainOptions> chains, string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, HostFiles.ChainMode);
        var modes = GetModes(chains).Union(File.Exists(path) ? [File.ReadAllText(path).Trim()] : []).ToList();
        if (modes.Contains(Testnet) && modes.Contains(Mainnet))
        {
            throw CommandException.Usage(
                $"The peer in {dataDirectory} cannot use both a testnet and a mainnet, because its ledger would count test tokens as real money. "
                    + "Check --testnet, and use a separate --data directory for each. If this peer has never paid or been paid on a chain, "
                    + $"you can instead stop it and delete {HostFiles.Chains} and {HostFiles.ChainMode}."
            );
        }
    }

    /// <summary>Records whether the peer runs with testnets or mainnets, so that mixing them is rejected even after a chain is removed.</summary>
    public static void Record(IReadOnlyList<ChainOptions> chains, string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, HostFiles.ChainMode);
        if (chains.Count > 0 && GetModes(chains).FirstOrDefault() is { } mode && !File.Exists(path))
        {
            PrivateFiles.Write(path, Encoding.ASCII.GetBytes(mode + "\n"));
        }
    }

    private static IEnumerable<string> GetModes(IReadOnlyList<ChainOptions> chains) =>
        chains.Select(chain => KnownChains.Find(chain.ChainId)?.IsTestnet).OfType<bool>().Select(isTestnet => isTestnet ? Testnet : Mainnet);
}
