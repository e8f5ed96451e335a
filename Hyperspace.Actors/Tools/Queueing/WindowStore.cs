using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>Stores the size of each stranger's <see cref="WorkerWindow"/> in a private record. A crash loses the changes of up to five seconds.</summary>
internal sealed class WindowStore(OutcomeLog outcomes, IPeerDirectory peers)
{
    /// <summary>Returns the stored size, or 1. After a start, await <see cref="OutcomeLog.WaitAsync"/> first.</summary>
    public int Load(SlotTarget worker) =>
        outcomes.Find(OutcomeKind.Window, GetSubject(worker)).FirstOrDefault(history => history.Reporter == outcomes.Self)?.Wire.Window ?? 1;

    public void Save(SlotTarget worker, int size)
    {
        if (!peers.IsTrusted(worker.Peer))
        {
            outcomes.Update(OutcomeKind.Window, GetSubject(worker), Audience.Private, history => history.WithWindow(size));
        }
    }

    private static string GetSubject(SlotTarget worker) => $"{worker.Peer}/{worker.Name}";
}
