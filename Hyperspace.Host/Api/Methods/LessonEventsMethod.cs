using System.Globalization;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>lessons.events</c> API method.</summary>
internal sealed class LessonEventsMethod(LessonResults lessons, LessonOutcomes outcomes, ErrorLog errors, DeliveryLog deliveries, IPeerDirectory directory)
{
    public ApiMethod Create() => ApiMethod.Create((Dto.LessonsEvents request, CancellationToken ct) => ListAsync(request, ct));

    private static Dto.LessonEvent ToApi(ObservedEvent observed, string occasion, string text) =>
        new(DateTimeOffset.FromUnixTimeMilliseconds(observed.TimeMs), occasion, text, observed.Session, observed.Project);

    private static IEnumerable<Dto.LessonEvent> ToApi(ObservedError error) => error.Occurrences.Select(first => ToApi(first, "error", error.Signature.Text));

    private static string? ToApi(OutcomeResult result) =>
        result switch
        {
            OutcomeResult.Failed => "recurred",
            OutcomeResult.Denied => "stopped",
            OutcomeResult.Changed => "changed",
            OutcomeResult.Repeated => "repeated",
            _ => null,
        };

    private static DateOnly ParseDay(string text)
    {
        if (!DateOnly.TryParseExact(text, "O", CultureInfo.InvariantCulture, DateTimeStyles.None, out var day))
        {
            throw JsonRpcException.BadParams($"Invalid day '{text}': expected YYYY-MM-DD.");
        }

        return day;
    }

    // An action that the agent then changed or repeated was also stopped.
    private static bool HasResult(Dto.LessonEvent found, string wanted) =>
        found.Result == wanted || (wanted == "stopped" && found.Result is "changed" or "repeated");

    private async Task<IReadOnlyList<Dto.LessonEvent>> ListAsync(Dto.LessonsEvents request, CancellationToken cancellationToken)
    {
        DateOnly? day = request.Day is null ? null : ParseDay(request.Day);
        var events =
            from found in await FindAsync(request, cancellationToken)
            where day is null || DateOnly.FromDateTime(found.At.UtcDateTime) == day
            where request.Error is null || found.Text == request.Error
            where request.Result is null || HasResult(found, request.Result)
            orderby found.At descending
            select found;
        return [.. events.Take(request.Limit)];
    }

    private async Task<IEnumerable<Dto.LessonEvent>> FindAsync(Dto.LessonsEvents request, CancellationToken cancellationToken)
    {
        var scope = directory.GetRequestScope();
        if (request.Id is { } id)
        {
            var lesson = await lessons.ResolveAsync(id, cancellationToken);
            return GetDeliveries(lesson.Id, [lesson]).Concat(outcomes.GetErrors(lesson, scope).SelectMany(ToApi));
        }

        var all = await lessons.GetAllAsync(null, cancellationToken);
        return request.Error is null ? GetDeliveries(null, all) : errors.List(scope).SelectMany(ToApi);
    }

    private IEnumerable<Dto.LessonEvent> GetDeliveries(string? id, List<LessonEntry> visible) =>
        from delivery in deliveries.List(id, directory.GetRequestScope())
        join entry in visible on delivery.LessonId equals entry.Id
        let text = entry.Lesson.Origin < TextOrigin.Stranger ? entry.Text : "(held for approval)"
        select ToApi(delivery.Event, delivery.Event.Occasion, text) with
        {
            LessonId = entry.Id,
            Result = ToApi((OutcomeResult)delivery.Event.Result),
        };
}
