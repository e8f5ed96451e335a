using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Replaces the names and short IDs in a request with complete IDs. No candidate comes from a stranger, so a stranger can neither take over a name nor make it
/// ambiguous. A value that matches nothing is left for the peer to reject. The peer itself resolves lessons, notes, skills and the members of one circle.
/// </summary>
internal sealed class NameResolver(ApiClient api, CancellationToken cancellationToken)
{
    /// <summary>The start of a ledger account that is named after a peer.</summary>
    public const string PeerAccount = "peer:";

    private const int PageSize = 1000;
    private const int MaxShortIdLength = 32;

    /// <summary>Returns the request with complete IDs.</summary>
    /// <exception cref="CommandException">A value is ambiguous, or no tool has the name.</exception>
    public async Task<T> ResolveAsync<T>(T request)
        where T : class =>
        (T)(
            (object)request switch
            {
                ToolInvoke r => r with { ToolId = await FindToolAsync(r.ToolId) },
                ToolCalls { Caller: { } peer } r => r with { Caller = await FindPeerAsync(peer) },
                MatrixFeedback { Id: { } id } r => r with { Id = await ExpandProviderAsync(id) },
                SkillsShow r => r with { Name = await ExpandProviderAsync(r.Name) },
                SkillsInstall r => r with { Name = await ExpandProviderAsync(r.Name) },
                TrustSet r => r with { PeerId = await FindPeerAsync(r.PeerId) },
                LearningFollow { Publisher: { } peer } r => r with { Publisher = await FindPeerAsync(peer) },
                ReputationExplain r => r with { PeerId = await FindPeerAsync(r.PeerId) },
                ReputationRate { PeerId: { } peer } r => r with { PeerId = await FindPeerAsync(peer) },
                RecursiveRun { Worker: { } worker } r => r with { Worker = await FindToolAsync(worker) },
                RecursiveGet r => r with { TaskId = await FindTaskAsync(r.TaskId) },
                RecursiveAnswer r => r with { TaskId = await FindTaskAsync(r.TaskId) },
                RecursiveResume r => r with { TaskId = await FindTaskAsync(r.TaskId) },
                RecursiveCancel r => r with { TaskId = await FindTaskAsync(r.TaskId) },
                RecursiveList { Before: { } task } r => r with { Before = await FindTaskAsync(task) },
                RecursiveRate r => r with { TaskId = await FindTaskAsync(r.TaskId) },
                LearningFeedback r => r with { RunId = await FindTaskAsync(r.RunId) },
                MicropaymentsChannelOpen r => r with { Payee = await FindPeerAsync(r.Payee) },
                MicropaymentsChannelPay r => r with { ChannelId = await FindChannelAsync(r.ChannelId) },
                MicropaymentsChannelTopUp r => r with { ChannelId = await FindChannelAsync(r.ChannelId) },
                MicropaymentsChannelClose r => r with { ChannelId = await FindChannelAsync(r.ChannelId) },
                MicropaymentsChannelGet r => r with { ChannelId = await FindChannelAsync(r.ChannelId) },
                LedgerCredit r => r with { Peer = await FindPeerAsync(r.Peer) },
                LedgerLimit r => r with { Peer = await FindPeerAsync(r.Peer) },
                LedgerReceived r => r with { Peer = await FindPeerAsync(r.Peer) },
                LedgerPaid r => r with { Peer = await FindPeerAsync(r.Peer) },
                LedgerDebts { Peer: { } peer } r => r with { Peer = await FindPeerAsync(peer) },
                LedgerSettlements { PeerId: { } peer } r => r with { PeerId = await FindPeerAsync(peer) },
                LedgerStatement r => r with { Account = await FindAccountAsync(r.Account) },
                LedgerBalances { Prefix: { } account } r => r with { Prefix = await FindAccountAsync(account) },
                LedgerAudit { Account: { } account } r => r with { Account = await FindAccountAsync(account) },
                var other => other,
            }
        );

    private async Task<string> FindPeerAsync(string name)
    {
        // A member can choose another peer's ID as its name.
        if (PeerId.TryParse(name, out _))
        {
            return name;
        }

        // The peer tells namesakes apart by appending the end of their IDs.
        var peers = await api.CallAsync(new NodeNames(), cancellationToken);
        var matches = peers.Where(peer => peer.Name == name || peer.Name.StartsWith($"{name}…", StringComparison.OrdinalIgnoreCase));
        return Choose(name, "peers", matches.Select(peer => peer.PeerId));
    }

    private async Task<string> FindAccountAsync(string account)
    {
        if (!account.StartsWith(PeerAccount, StringComparison.Ordinal) || account == PeerAccount)
        {
            return account;
        }

        return PeerAccount + await FindPeerAsync(account[PeerAccount.Length..]);
    }

    private async Task<string> ExpandProviderAsync(string id)
    {
        if (id.Split('/', 2) is not [var peer, var name])
        {
            return id;
        }

        return $"{await FindPeerAsync(peer)}/{name}";
    }

    private async Task<string> FindToolAsync(string name)
    {
        if (name.Contains('/', StringComparison.Ordinal))
        {
            var id = await ExpandProviderAsync(name);
            var provider = id.Split('/')[0];
            if (!PeerId.TryParse(provider, out _))
            {
                throw await DescribeUnknownProviderAsync(provider);
            }

            return id;
        }

        // A search would ask the network, and would approve prices that the user has not seen.
        var tools = await api.CallAsync(new ToolList(IncludeCircles: true), cancellationToken);
        var matches = tools.Where(tool => tool.Name == name).ToList();
        if (matches.Count == 0)
        {
            var hint = NameSuggestions.FindClosest(name, tools.Select(tool => tool.Name)) is { } closest ? $" Did you mean '{closest}'?" : "";
            throw new CommandException(
                $"Neither this peer nor a member offers '{name}'.{hint} For another peer's tool, pass the whole ID from 'hyperspace discover'.",
                ErrorCodes.ToolNotFound
            );
        }

        var best = matches.Find(tool => tool.Trust == "own") ?? matches[0];
        if (best.Trust == "own" || matches.Count == 1)
        {
            return best.Id;
        }

        var names = await api.CallAsync(new NodeNames(), cancellationToken);
        throw Ambiguous(name, "tools", matches.Select(tool => PeerNames.Replace(tool.Id, names)));
    }

    private async Task<CommandException> DescribeUnknownProviderAsync(string provider)
    {
        var names = (await api.CallAsync(new NodeNames(), cancellationToken)).Select(peer => peer.Name).ToList();
        var closest = names.Find(name => name.StartsWith(provider, StringComparison.OrdinalIgnoreCase)) ?? NameSuggestions.FindClosest(provider, names);
        var remedy = closest is null ? "Pass a tool's whole ID from 'hyperspace discover'." : $"Did you mean '{closest}'?";
        return new CommandException($"No member is named '{provider}'. {remedy}", ErrorCodes.ToolNotFound);
    }

    private async Task<string> FindTaskAsync(string id)
    {
        if (!IsShort(id))
        {
            return id;
        }

        List<string> all = [];
        while (await api.CallAsync(new RecursiveList(Before: all.LastOrDefault(), Limit: PageSize, IncludeReplaced: true), cancellationToken) is [_, ..] page)
        {
            all.AddRange(page.Select(task => task.TaskId));
        }

        return Choose(id, "tasks", all.Where(whole => whole.EndsWith(id, StringComparison.Ordinal)));
    }

    private async Task<string> FindChannelAsync(string id)
    {
        if (id is not ['0', 'x', .. var digits] || !IsShort(digits))
        {
            return id;
        }

        var names = await api.CallAsync(new NodeNames(), cancellationToken);
        var channels = await api.CallAsync(new MicropaymentsChannelList(), cancellationToken);
        var ids = channels.Where(channel => ShortIds.HasShortId(channel, names)).Select(channel => channel.ChannelId!);
        return Choose(id, "channels", ids.Where(whole => whole.StartsWith(id, StringComparison.Ordinal)));
    }

    private static bool IsShort(string id) => id.Length is >= ShortIds.Length and < MaxShortIdLength && id.All(char.IsAsciiHexDigitLower);

    private static string Choose(string given, string kind, IEnumerable<string> matches) =>
        matches.Distinct().ToList() switch
        {
            [] => given,
            [var only] => only,
            var several => throw Ambiguous(given, kind, several),
        };

    private static CommandException Ambiguous(string given, string kind, IEnumerable<string> candidates) =>
        CommandException.Usage($"'{given}' matches several {kind}. Pass one of: {string.Join(", ", candidates.Order(StringComparer.Ordinal))}");
}
