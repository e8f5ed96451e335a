using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Access;

/// <summary>
/// Replicates signed records among the members of a circle. Every member stores every record, so a record stays available while its author is offline. A record
/// replaces the author's older record with the same <see cref="SignedEnvelope.Slot"/>. Available only in the peer's leader process. This type is thread-safe.
/// </summary>
public interface ICircleRecords
{
    /// <summary>
    /// Stores one of this peer's records and sends it to the connected members of its <see cref="SignedEnvelope.Audience"/>. Other members fetch it when they
    /// connect. The record is stored before this method returns, so the task does not have to be awaited. The task never fails.
    /// If the disk is full, the record is published when space is available again.
    /// </summary>
    /// <returns>The number of members that confirmed storing the record, including this peer. 0 if this peer is not a member or could not store it.</returns>
    Task<int> PublishAsync(SignedEnvelope record);

    /// <summary>
    /// Publishes one of this peer's earlier records if its circle has neither that record nor a later version, and returns whether it did. A feature stores a
    /// record before it publishes the record, so a crash can come in between. It therefore calls this method for its records when it loads them.
    /// </summary>
    bool PublishIfMissing(SignedEnvelope record);

    /// <summary>
    /// Delivers the records of all circles, including this peer's own records, to a handler. Records arrive in batches, in storage order, at least once. If
    /// the handler throws, the batch's records are redelivered one at a time. A record that still fails is retried with backoff, after later records. The
    /// records are verified, and their authors are or were members. The payloads are not validated.
    /// </summary>
    /// <param name="consumer">
    /// A stable name under which the position is saved, so that delivery resumes after a restart. If null, delivery starts with the oldest stored record.
    /// </param>
    /// <param name="types">The envelope types to deliver.</param>
    /// <param name="handler">Processes a batch. It runs on the thread pool, one batch at a time.</param>
    /// <returns>A handle that stops the delivery.</returns>
    IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler);
}
