using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>Checks that a database is writable, for the root of its <see cref="DataFile.Owner"/>.</summary>
internal sealed class StoreCheck(DataFile file, PeerOptions options, TimeProvider time)
{
    private Task<string?>? _attempt;

    /// <summary>Adds every database of a manifest to its owner's health report.</summary>
    public static void AddAll(ActorSystem system, StoreManifest stores, PeerOptions options)
    {
        foreach (var file in stores.Files)
        {
            if (file is { IsSqlite: true, Owner: { } owner })
            {
                system.GetRoot(owner).Tell(new RootActor.AddCheck(file.Name, new StoreCheck(file, options, system.GetClock()).CheckAsync));
            }
        }
    }

    private async Task<HealthFault?> CheckAsync()
    {
        // Probes share an unfinished attempt, so that a hung disk blocks only one thread for each store.
        if (_attempt is not { IsCompleted: false })
        {
            _attempt = GetWriteErrorAsync();
        }

        try
        {
            return await _attempt.WaitAsync(RootActor.ProbeTimeout, time).ConfigureAwait(false) is { } error ? CreateFault(error) : null;
        }
        catch (TimeoutException)
        {
            return CreateFault("another program has locked it, or the disk is not responding.");
        }
    }

    private async Task<string?> GetWriteErrorAsync()
    {
        string? error = null;
        await DiskWork.RunAsync(() => error = file.GetWriteError(options)).ConfigureAwait(false);
        return error;
    }

    // Actors stop when their journal fails. Any other store still serves reads.
    private HealthFault CreateFault(string reason) =>
        new(file.Name, $"The database is not writable: {reason}", IsDown: file.Kind == DataFileKind.Journal) { IsStore = true };
}
