using Hyperspace.Actors.Access;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Sharing;

/// <summary>A decorator that adds an entry to the <see cref="SharedLog"/> for each record that this peer publishes to a circle.</summary>
internal sealed class RecordingCircleRecords(ICircleRecords inner, IPeerDirectory directory, SharedLog log) : ICircleRecords
{
    public Task<int> PublishAsync(SignedEnvelope record)
    {
        Record(record);
        return inner.PublishAsync(record);
    }

    public bool PublishIfMissing(SignedEnvelope record)
    {
        var isPublished = inner.PublishIfMissing(record);
        if (isPublished)
        {
            Record(record);
        }

        return isPublished;
    }

    public IDisposable Subscribe(string? consumer, IReadOnlyList<string> types, Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler) =>
        inner.Subscribe(consumer, types, handler);

    private void Record(SignedEnvelope record)
    {
        if (directory.FindCircle(record.Audience) is { } circle)
        {
            log.Record(new Route(Medium.Circle, record.Type, Recipient.ForCircle(circle.Name)), record.Bytes.Span);
        }
    }
}
