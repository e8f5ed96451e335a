using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>The disk space that a file, folder or PostgreSQL table occupies.</summary>
/// <param name="Name">The name in the data directory, or <c>postgres:</c> and the name of the table.</param>
/// <param name="Bytes">The size, including write-ahead logs and indexes.</param>
public sealed record StoreSize(string Name, long Bytes);

/// <summary>The retention that currently applies.</summary>
/// <param name="Shortened">The retention period of traces if the disk limit has shortened it, or null.</param>
/// <param name="ShortenedLedger">The retention period of individual payments if the disk limit has shortened it, or null.</param>
/// <param name="Error">The reason why the last sweep failed, or null.</param>
public sealed record RetentionStatus(TimeSpan? Shortened, TimeSpan? ShortenedLedger, string? Error);

/// <summary>Measures the stores of a peer.</summary>
/// <param name="options">The peer's options.</param>
/// <param name="getStores">A function that returns the peer's stores. It is called on first use, so that it does not slow down startup.</param>
public sealed class PeerStorage(PeerOptions options, Func<StoreManifest> getStores)
{
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(2);
    private readonly Lazy<StoreManifest> _stores = new(getStores);

    /// <summary>The peer's options.</summary>
    public PeerOptions Options => options;

    /// <summary>The files that retention deletes, or null if the peer is not running.</summary>
    internal FileStore? Files { get; init; }

    /// <summary>Returns the other stores whose records retention deletes.</summary>
    internal Func<IEnumerable<IExpiringStore>> GetExpiringStores { get; init; } = () => [];

    internal StoreManifest Stores => _stores.Value;

    /// <summary>Returns the size of each store that exists, largest first. The tables of an unreachable database are omitted.</summary>
    public IReadOnlyList<StoreSize> Measure() =>
        [
            .. Stores
                .Files.Select(file => new StoreSize(file.Name, file.Measure(options.DataDirectory)))
                .Concat(JournalAccess.MeasureDatabase(options).Select(table => new StoreSize($"postgres:{table.Name}", table.Bytes)))
                .Where(store => store.Bytes > 0)
                .OrderByDescending(store => store.Bytes),
        ];

    /// <summary>Returns the retention that currently applies, or null if the journal does not respond.</summary>
    public static async Task<RetentionStatus?> GetRetentionAsync(IReadOnlyActorRegistry registry, CancellationToken cancellationToken)
    {
        try
        {
            var request = new RetentionActor.GetStatus();
            return await registry.Get<RetentionActor>().AskAsync<object>(request, StatusTimeout, cancellationToken).ConfigureAwait(false) as RetentionStatus;
        }
        catch (AskTimeoutException)
        {
            // The journal's own health check reports the cause.
            return null;
        }
    }
}
