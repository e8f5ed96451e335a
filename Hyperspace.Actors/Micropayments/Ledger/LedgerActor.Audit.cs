using System.Data.Common;
using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Runs audits in the background, one at a time.</summary>
internal sealed partial class LedgerActor
{
    // Thousands of channels may have to be recovered before they can reply.
    private static readonly TimeSpan ChannelsTimeout = TimeSpan.FromMinutes(2);
    private bool _auditing;

    private Refusal? BeginAudit(OpenLedger ledger, LedgerCommands.Audit audit)
    {
        if (_auditing)
        {
            return new Refusal(ErrorCodes.RateLimited, "An audit is already running. Try again when it has finished.");
        }

        _auditing = true;
        var (before, replyTo) = (ledger.Queries.Channels(), _replyTo);
        _registry
            .Get<ActorKeys.Channels>()
            .Ask<object>(new GetChannelTotals(), ChannelsTimeout, _stopping.Token)
            .PipeTo(
                Self,
                success: answer => new ChannelsAnswered(audit, replyTo, before, answer),
                failure: e => new ChannelsAnswered(
                    audit,
                    replyTo,
                    before,
                    new Refusal(ErrorCodes.Timeout, $"The channels did not respond: {e.Message} Try again.")
                )
            );
        return null;
    }

    private void GoOnWithAudit(ChannelsAnswered answered)
    {
        if (answered.Answer is not ChannelTotals totals)
        {
            _auditing = false;
            answered.ReplyTo.Tell(answered.Answer);
            return;
        }

        try
        {
            // The ledger must include every event that the channels' replies reflect. The projection was current a moment ago, so this loop is short.
            _ledger ??= Open();
            while (_ledger.Projection.Step() == LedgerProjection.PageSize) { }
        }
        catch (DbException e)
        {
            _auditing = false;
            answered.ReplyTo.Tell(Unusable(e));
            return;
        }

        var (account, stopping) = (answered.Audit.Account, _stopping.Token);
        var auditor = new LedgerAuditor(_services.Options);
        var running = Task.Run(() => auditor.Run(account, new ChannelStatements(answered.Before, totals), stopping), stopping);
        running.PipeTo(answered.ReplyTo, Self, failure: e =>
            e is DbException or IOException ? Unusable(e) : new Refusal(ErrorCodes.Internal, $"The audit failed: {e.Message}")
        );
        running.ContinueWith(_ => new AuditEnded(), TaskScheduler.Default).PipeTo(Self);
    }

    private sealed record ChannelsAnswered(LedgerCommands.Audit Audit, IActorRef ReplyTo, IReadOnlyDictionary<string, Book> Before, object Answer);

    private sealed record AuditEnded;
}
