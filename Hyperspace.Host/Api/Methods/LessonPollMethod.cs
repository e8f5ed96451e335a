using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>lessons.poll</c> API method. The caller holds the cursor, so it stays valid after a restart or a failover.</summary>
internal sealed class LessonPollMethod(LessonSelector selector, LessonResults lessons, IPeerDirectory directory, TimeProvider time) : IApiMethods
{
    private const int MaxLessons = 100;

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.LessonsPoll request, CancellationToken ct) => PollAsync(request, ct))];

    private async Task<IReadOnlyList<Dto.Lesson>> PollAsync(Dto.LessonsPoll request, CancellationToken cancellationToken)
    {
        var feed = new Occasion.Feed(request.TaskType, request.Since ?? DateTimeOffset.MinValue, (request.Known ?? []).ToHashSet());
        var started = time.GetTimestamp();
        while (true)
        {
            // The peer's circles can change during the wait.
            RequestScope.Begin(RequestScope.Caller);
            var change = selector.NextChange;
            var found = await selector.SelectAsync(new(directory.GetRequestScope()), feed, cancellationToken);
            var remaining = TimeSpan.FromMilliseconds(request.WaitMs) - time.GetElapsedTime(started);
            if (found.Count > 0 || remaining.TotalMilliseconds < 1)
            {
                return [.. found.Take(MaxLessons).Select(lesson => lessons.ToApi(lesson.Entry with { Text = lesson.Text }))];
            }

            await change.WaitAsync(remaining, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }
}
