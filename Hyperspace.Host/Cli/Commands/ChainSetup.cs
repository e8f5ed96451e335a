using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>A chain that has been checked and saved.</summary>
/// <param name="Chain">The chain's settings.</param>
/// <param name="Status">The wallet's balances on the chain.</param>
/// <param name="Before">The wallet's summary before the change.</param>
/// <param name="Warnings">Problems that the user should act on.</param>
internal sealed record ConfiguredChain(ChainOptions Chain, ChainStatus Status, WalletSummary Before, IReadOnlyList<string> Warnings)
{
    /// <summary>Whether a facilitator is configured and supports the chain.</summary>
    public bool HasFacilitator { get; init; }

    /// <summary>Whether the chain is a built-in testnet.</summary>
    public bool IsTestnet => KnownChains.Find(Chain.ChainId) is { IsTestnet: true };

    /// <summary>The name by which wallets and exchanges list the chain.</summary>
    public string Title
    {
        get
        {
            if (Chain.ChainId == KnownChains.Base.ChainId)
            {
                return "Base";
            }

            if (Chain.ChainId == KnownChains.BaseSepolia.ChainId)
            {
                return "Base Sepolia";
            }

            return Chain.Name;
        }
    }

    /// <summary>
    /// The facilitator's name for use in messages. The host is shown only for a built-in facilitator, because a custom URL may contain a secret.
    /// </summary>
    public string FacilitatorName =>
        Chain.FacilitatorUrl is { } url && url == KnownChains.Find(Chain.ChainId)?.FacilitatorUrl ? $"The facilitator {url.Host}" : "Your facilitator";
}

/// <summary>Defines the chain options of <c>wallet fund</c> and <c>wallet payout</c>, and configures the selected chain.</summary>
internal sealed class ChainSetup
{
    /// <summary>The timeout for a request to an RPC node.</summary>
    public static readonly TimeSpan RpcTimeout = TimeSpan.FromSeconds(15);

    private readonly ChainSelection _selection = new(prefersConfigured: false);

    private readonly Option<string?> _facilitatorUrl = new("--facilitator-url")
    {
        Description = "The x402 facilitator that pays for gas: a URL, env:NAME or none (default: the saved URL, or a public facilitator).",
        HelpName = "url",
    };

    private readonly Option<string?> _facilitatorToken = new("--facilitator-token")
    {
        Description = "The bearer token for --facilitator-url, env:NAME or none (default: the saved token, unless the URL changes).",
        HelpName = "token",
    };

    /// <summary>Adds the options to a command.</summary>
    public Command AddTo(Command command)
    {
        _selection.AddTo(command).Add(_facilitatorUrl);
        command.Add(_facilitatorToken);
        return command;
    }

    /// <summary>Returns whether the command line sets the chain's RPC URL or facilitator.</summary>
    public bool HasUrls(ParseResult parsed) =>
        (parsed.GetValue(_selection.RpcUrl) ?? parsed.GetValue(_facilitatorUrl) ?? parsed.GetValue(_facilitatorToken)) is not null;

    /// <summary>Checks the selected chain and its escrow, then saves the chain and applies it to the running peer.</summary>
    /// <param name="cli">The command line.</param>
    /// <param name="peer">The peer to configure.</param>
    /// <param name="edit">An optional callback that edits the chain's entry. It receives the entry and the chain's current settings.</param>
    /// <exception cref="CommandException">The chain is unusable. Nothing was saved.</exception>
    public async Task<ConfiguredChain> ApplyAsync(CommandContext cli, WalletPeer peer, Action<JsonObject, ChainOptions>? edit)
    {
        using var waiting = ProgressIndicator.Start("Checking the chain");
        var (file, before) = await peer.EditChainsAsync(cli.Token);
        var (id, entry) = _selection.Select(cli.Parsed, file);
        ChainOptions Read() => file.Validate().Single(chain => chain.ChainId == id);

        // A public facilitator cannot serve a chain that runs on this machine.
        var usesBuiltIn = entry["facilitatorUrl"] is null && !Read().RpcUrl.IsLoopback;
        var builtIn = usesBuiltIn ? KnownChains.Find(id)?.FacilitatorUrl?.OriginalString : null;
        SetFacilitator(cli.Parsed, entry, builtIn);
        edit?.Invoke(entry, Read());
        var chain = Read();
        var status = await CheckUsableAsync(chain, peer, cli.Token);

        var facilitatorProblem = await ChainCheck.CheckFacilitatorAsync(chain, cli.Token);
        var warnings = new List<string>();
        if (facilitatorProblem is not null)
        {
            warnings.Add($"{facilitatorProblem} To use another facilitator or token, pass --facilitator-url URL and --facilitator-token TOKEN.");
        }

        var saveWarning = await peer.SaveAsync(file, cli.Token);
        if (saveWarning is not null)
        {
            warnings.Add(saveWarning);
        }

        return new ConfiguredChain(chain, status, before, warnings)
        {
            HasFacilitator = chain is { FacilitatorUrl: not null, UsesBatchEscrow: true } && facilitatorProblem is null,
        };
    }

    // A token belongs to one facilitator, and must never be sent to another.
    private void SetFacilitator(ParseResult parsed, JsonObject entry, string? builtIn)
    {
        var given = ChainSelection.GetUrl(parsed, _facilitatorUrl);
        var token = parsed.GetValue(_facilitatorToken);
        if (token is not (null or ChainsFile.NoFacilitator) && given is null)
        {
            throw CommandException.Usage("--facilitator-token needs --facilitator-url, the facilitator that issued the token. Nothing was changed.");
        }

        if ((given ?? builtIn) is { } url && url != (string?)entry["facilitatorUrl"])
        {
            entry["facilitatorUrl"] = url;
            entry.Remove("facilitatorToken");
        }

        if (token == ChainsFile.NoFacilitator)
        {
            entry.Remove("facilitatorToken");
        }
        else if (token is not null)
        {
            entry["facilitatorToken"] = token;
        }
    }

    private static async Task<ChainStatus> CheckUsableAsync(ChainOptions chain, WalletPeer peer, CancellationToken cancellationToken)
    {
        var status = await ChainStatus.ReadAsync(chain, peer.Address, RpcTimeout, cancellationToken);
        if (status.Problem is { } unusable)
        {
            throw new CommandException($"{unusable} Nothing was changed. To use another node, pass --rpc-url URL.");
        }

        if (await ChainCheck.CheckEscrowAsync(chain, cancellationToken) is { } noEscrow)
        {
            var mayNeedDeployment = chain is { UsesBatchEscrow: true, Escrow: null } && KnownChains.Find(chain.ChainId)?.Token is null;
            var remedy = mayNeedDeployment ? $" If the chain lacks the standard escrow, run 'hyperspace chain deploy --chain {chain.Name}' first." : "";
            throw new CommandException($"{noEscrow} Nothing was changed.{remedy}");
        }

        return status;
    }
}
