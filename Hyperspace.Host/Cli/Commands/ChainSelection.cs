using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The command-line options that select a blockchain and its RPC node.</summary>
/// <param name="prefersConfigured">Whether the default is the first configured chain instead of Base.</param>
internal sealed class ChainSelection(bool prefersConfigured)
{
    private readonly bool _prefersConfigured = prefersConfigured;

    private readonly Option<bool> _testnet = new("--testnet") { Description = "Use Base Sepolia, whose USDC has no value, instead of Base." };

    private readonly Option<string?> _chain = new("--chain")
    {
        Description = $"The name of a built-in chain, or of a chain in {ChainsFile.Name} (default: {(prefersConfigured ? "its first chain, or " : "")}base).",
        HelpName = "name",
    };

    /// <summary>The <c>--rpc-url</c> option.</summary>
    public Option<string?> RpcUrl { get; } =
        new("--rpc-url") { Description = "The chain's JSON-RPC URL, or env:NAME (default: the saved URL, or the chain's public endpoint).", HelpName = "url" };

    /// <summary>Returns the value of a URL option. The error for an invalid value names the option, but not the value, which may contain an API key.</summary>
    public static string? GetUrl(ParseResult parsed, Option<string?> option)
    {
        var url = parsed.GetValue(option);
        var scheme = url?.Split(':')[0].ToLowerInvariant();
        if (scheme is not (null or "http" or "https" or "env" or ChainsFile.NoFacilitator))
        {
            throw CommandException.Usage($"{option.Name} must start with http://, https:// or env:. Nothing was changed.");
        }

        return url;
    }

    /// <summary>Adds the options to a command.</summary>
    public Command AddTo(Command command)
    {
        command.Add(_testnet);
        command.Add(_chain);
        command.Add(RpcUrl);
        return command;
    }

    /// <summary>
    /// Returns the selected chain's entry in the chains file, with <c>--rpc-url</c> applied. Adds an entry for a built-in chain that the file does not
    /// list.
    /// </summary>
    /// <exception cref="CommandException">The options are invalid.</exception>
    public (ulong ChainId, JsonObject Entry) Select(ParseResult parsed, ChainsFileEditor file)
    {
        var (id, entry) = GetOrAddEntry(GetName(parsed, file), file);
        if (GetUrl(parsed, RpcUrl) is { } rpcUrl)
        {
            entry["rpcUrl"] = rpcUrl;
        }

        return (id, entry);
    }

    private static (ulong ChainId, JsonObject Entry) GetOrAddEntry(string name, ChainsFileEditor file)
    {
        if (KnownChains.Find(name) is { } known)
        {
            return (known.ChainId, file.GetOrAdd(known));
        }

        var custom = file.Validate().FirstOrDefault(chain => chain.Name == name)
            ?? throw CommandException.Usage($"--chain: '{name}' is neither a built-in chain nor listed in {file.Path}. Add the chain to that file.");
        return (custom.ChainId, file.Find(custom.ChainId)!);
    }

    private string GetName(ParseResult parsed, ChainsFileEditor file)
    {
        var given = parsed.GetValue(_chain);
        var isTestnet = parsed.GetValue(_testnet);
        if (given is not null && isTestnet)
        {
            throw CommandException.Usage("--testnet cannot be combined with --chain. Pass only one of them.");
        }

        return isTestnet ? KnownChains.BaseSepolia.Name : given ?? GetDefaultName(file);
    }

    private string GetDefaultName(ChainsFileEditor file)
    {
        var configured = _prefersConfigured ? file.Validate() : [];
        return configured is [var first, ..] ? first.Name : KnownChains.Base.Name;
    }
}
