namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>A service that stores records outside the journals, and deletes them at each sweep of retention.</summary>
public interface IExpiringStore
{
    /// <summary>Deletes the records that have been idle for a period, which the disk limit may have shortened. A failure is thrown.</summary>
    Task ExpireAsync(TimeSpan period, CancellationToken cancellationToken);
}
