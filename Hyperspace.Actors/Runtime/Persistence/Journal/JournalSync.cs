using System.Data.Common;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Event;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// An event of <see cref="Journals.Default"/> that is too frequent for a sync of its own. It survives a crash of the process immediately, and a power failure
/// after the next <see cref="JournalSync"/>. Any other event is on disk before its actor continues.
/// </summary>
internal interface ISyncedOnDemand;

/// <summary>
/// Puts all events that <see cref="Journals.Default"/> has accepted on disk. Call it before a reply that depends on a write about money, rights or a task.
/// Each write to <see cref="Journals.Payments"/> does so first, so a power failure leaves both journals as a crash of the process could have left them.
/// PostgreSQL syncs every commit, so nothing is left to do there.
/// </summary>
public sealed class JournalSync : Setup
{
    private static readonly Refusal Failed = new(
        ErrorCodes.JournalFailed,
        "The journal could not be flushed to disk. The request may have taken effect. Check the disk, then retry with the same idempotency key."
    );

    private readonly Func<Task> _sync;

    internal JournalSync(Func<Task> sync) => _sync = sync;

    /// <summary>Returns null once the events are on disk, or a refusal if the disk fails.</summary>
    public static async Task<Refusal?> RunAsync(ActorSystem system)
    {
        try
        {
            if (system.Settings.Setup.Get<JournalSync>() is { HasValue: true, Value: var journal })
            {
                await journal._sync().ConfigureAwait(false);
            }

            return null;
        }
        catch (Exception e) when (e is DbException or IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            system.Log.Warning("The journal could not be flushed to disk: {0}", e.Message);
            return Failed;
        }
    }
}
