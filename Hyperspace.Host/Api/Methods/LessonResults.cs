using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.DependencyInjection;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Looks up lessons in the catalog and converts them to API results. Implements <c>lessons.list</c> and <c>lessons.get</c>.</summary>
internal sealed class LessonResults(LessonCatalog catalog, IPeerDirectory directory, ToolHashes tools)
{
    private const int MinPrefixLength = 6;
    private const int MaxListedMatches = 5;

    /// <summary>Creates an instance from the peer's services.</summary>
    public static LessonResults Create(IServiceProvider services) =>
        new(services.GetRequiredService<LessonCatalog>(), services.GetRequiredService<IPeerDirectory>(), services.GetRequiredService<ToolHashes>());

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LessonsList request, CancellationToken ct) => ListAsync(request, ct)),
            ApiMethod.Create(async (Dto.LessonsGet request, CancellationToken ct) => ToApi(await ResolveAsync(request.Id, ct))),
        ];

    /// <summary>Waits until the catalog is up to date, then finds a lesson by its ID or a unique ID prefix.</summary>
    /// <exception cref="JsonRpcException">The prefix is invalid or ambiguous (invalid parameters), or no lesson matches (<c>NOT_FOUND</c>).</exception>
    public async Task<LessonEntry> ResolveAsync(string idPrefix, CancellationToken cancellationToken)
    {
        var prefix = idPrefix.Trim().ToLowerInvariant();
        if (prefix.Length < MinPrefixLength || !prefix.All(char.IsAsciiHexDigit))
        {
            throw JsonRpcException.BadParams($"Invalid lesson ID '{idPrefix}': expected at least {MinPrefixLength} hex digits. Call lessons.list for the IDs.");
        }

        await catalog.WaitUntilCurrentAsync(cancellationToken);
        return catalog.Find(prefix).Select(InScope).OfType<LessonEntry>().ToList() switch
        {
            [var lesson] => lesson,
            [] => throw JsonRpcException.FromRefusal(
                new Refusal(ErrorCodes.NotFound, $"No lesson has the ID '{prefix}'. It may have been deleted. Call lessons.list for the current IDs.")
            ),
            var matches => throw JsonRpcException.BadParams(
                $"The ID '{prefix}' matches {matches.Count} lessons. "
                    + $"Pass a longer ID, such as {string.Join(" or ", matches.Take(MaxListedMatches).Select(match => match.Id))}."
            ),
        };
    }

    /// <summary>Converts a catalog entry to an API result.</summary>
    public Dto.Lesson ToApi(LessonEntry entry) =>
        new(
            entry.Id,
            entry.Text,
            entry.TaskType,
            entry.Author,
            directory.GetDisplayName(entry.Author),
            entry.CreatedAt,
            entry.Lesson.Project,
            directory.GetAudienceName(entry.Audience),
            ToApi(entry.Lesson.Status),
            entry.Lesson.ReplacedBy,
            entry.Lesson.IsGenerated,
            ApiResults.MapAll(entry.Lesson.Tools, tool => tool.Id),
            entry.Lesson.Tools.Any(tools.HasChanged),
            ApiResults.MapAll(entry.Lesson.Ratings, r => new Dto.PeerRating(r.PeerId, directory.GetDisplayName(r.PeerId), r.Helpful, r.Wrong)),
            entry.Lesson.Redacted,
            entry.Lesson.IsDisputed,
            ToDelivery(entry.Lesson.IsWaiting),
            AppliesWhen: entry.Lesson.AppliesWhen.Count > 0 ? entry.Lesson.AppliesWhen : null
        );

    /// <summary>Converts <see cref="BulletView.IsWaiting"/> to its API value.</summary>
    public static string? ToDelivery(bool? isWaiting) => isWaiting is { } waits ? (waits ? "waiting" : "delivered") : null;

    private CatalogEntry? InScope(CatalogEntry entry) => entry.In(directory.GetRequestScope(), directory);

    private static string ToApi(LessonStatus status) =>
        status switch
        {
            LessonStatus.Pending => "pending",
            LessonStatus.Replaced => "replaced",
            LessonStatus.Demoted => "demoted",
            _ => "active",
        };

    private async Task<Dto.LessonPage> ListAsync(Dto.LessonsList request, CancellationToken cancellationToken)
    {
        await catalog.WaitUntilCurrentAsync(cancellationToken);
        var matches = catalog
            .GetAll(request.TaskType)
            .Select(InScope)
            .OfType<LessonEntry>()
            .Where(entry => request.Project is null || GitRepository.Matches(entry.Lesson.Project, request.Project))
            .Where(entry => request.Status is null || ToApi(entry.Lesson.Status) == request.Status)
            .ToList();
        var page = matches
            .OrderByDescending(entry => entry.CreatedAt)
            .ThenBy(entry => entry.Id, StringComparer.Ordinal)
            .Skip(request.Offset)
            .Take(request.Limit);
        return new Dto.LessonPage([.. page.Select(ToApi)], matches.Count);
    }
}
