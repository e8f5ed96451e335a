using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>This peer's escrow deposits. A cluster has one channel list, so the total limit holds across its processes.</content>
internal sealed partial class ChannelListActor
{
    private void RegisterDepositHandlers(ulong limitMicro, ulong aheadLimitMicro)
    {
        Recover<ChannelListEvents.DepositReserved>(e => _state = _state.Apply(e));
        Command<DepositCommands.Report>(report => RecordDeposit(report, new ChannelListed(report.ChannelKey.ToString())));
        Command<DepositCommands.Reserve>(reserve =>
        {
            var (granted, refusal) = _state.Decide(reserve, limitMicro, aheadLimitMicro);
            if (granted is null)
            {
                Sender.Tell(refusal);
            }
            else
            {
                RecordDeposit(granted, new DepositGranted(granted.PendingMicro));
            }
        });
        Command<DepositCommands.ResumeAll>(_ =>
        {
            foreach (var key in _state.Deposits.Keys)
            {
                _registry.Get<ActorKeys.PayerChannels>().Tell(new DepositCommands.Resume(key), ActorRefs.NoSender);
            }
        });
    }

    private void RecordDeposit(DepositCommands.Report report, object reply)
    {
        _state = _state.WithPending(report);
        Commit(_state.Decide(report), () => Sender.Tell(reply));
    }
}
