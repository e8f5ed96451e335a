using System.Data.Common;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Runs audits in the background, one at a time.</summary>
internal sealed partial class LedgerActor
{
    // Thousands of channels may have to be recovered before they can reply.
    private static readonly TimeSpan ChannelsTimeout = TimeSpan.FromMinutes(2);
    private bool _auditing;

    private Refusal? BeginAudit(LedgerStore ledger, LedgerCommands.Audit audit)
    {
        if (_auditing)
        {
            return new Refusal(ErrorCodes.RateLimited, "An audit is already running. Try again when it has finished.");
        }

        _auditing = true;
        var before = ledger.Queries.GetChannelBooks();
        var replyTo = _replyTo;
        _registry
            .Get<ActorKeys.Channels>()
            .AskAsync<object>(new GetChannelTotals(), ChannelsTimeout, _stopping.Token)
            .PipeTo(
                Self,
                success: reply => new ChannelTotalsReceived(audit, replyTo, before, reply),
                failure: e => new ChannelTotalsReceived(
                    audit,
                    replyTo,
                    before,
                    new Refusal(ErrorCodes.Timeout, $"The payment channels did not respond. Try again. Details: {e.Message}")
                )
            );
        return null;
    }

    private void ContinueAudit(ChannelTotalsReceived received)
    {
        if (received.Reply is not ChannelTotals totals)
        {
            _auditing = false;
            received.ReplyTo.Tell(received.Reply);
            return;
        }

        try
        {
            // The ledger must include every event that the channels' replies reflect. The projection was current a moment ago, so this loop is short.
            _ledger ??= Open();
            while (_ledger.Projection.ProjectPage() == LedgerProjection.PageSize) { }
        }
        catch (DbException e)
        {
            _auditing = false;
            received.ReplyTo.Tell(ToStorageRefusal(e));
            return;
        }

        var account = received.Audit.Account;
        var stopping = _stopping.Token;
        var auditor = new LedgerAuditor(_services.Options);
        var running = Task.Run(() => auditor.Run(account, new ChannelStatements(received.Before, totals), stopping), stopping);
        running.PipeTo(received.ReplyTo, Self, failure: e =>
            e is DbException or IOException ? ToStorageRefusal(e) : new Refusal(ErrorCodes.Internal, $"The audit failed: {e.Message}")
        );
        running.ContinueWith(_ => new AuditEnded(), TaskScheduler.Default).PipeTo(Self);
    }

    private sealed record ChannelTotalsReceived(LedgerCommands.Audit Audit, IActorRef ReplyTo, IReadOnlyDictionary<string, Book> Before, object Reply);

    private sealed record AuditEnded;
}
