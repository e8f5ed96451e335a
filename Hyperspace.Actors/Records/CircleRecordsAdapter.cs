using Hyperspace.Actors.Access;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Records;

/// <summary>Serves the features that are not yet views of the record store.</summary>
internal sealed class CircleRecordsAdapter(RecordExchange records) : ICircleRecords
{
    public async Task<int> PublishAsync(SignedEnvelope record) =>
        record.Audience.CircleId is not null && await records.PublishAsync(record).ConfigureAwait(false) is { IsRefused: false } reply
            ? 1 + await reply.Value.Confirmations.ConfigureAwait(false)
            : 0;

    public bool PublishIfMissing(SignedEnvelope record) => PublishAsync(record) is not { IsCompleted: true, Result: 0 };

    public IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler) =>
        records.Subscribe(types, (changes, ct) => handler([.. changes.Added.Where(record => record.Audience.CircleId is not null)], ct));
}
