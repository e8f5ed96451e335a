using Google.Protobuf;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The public lessons of one task type by one peer.</summary>
public sealed record PublishedPlaybook(string Publisher, string TaskType);

/// <summary>
/// The playbooks to which the user subscribes, stored as one private record. A subscription delivers its lessons as labeled advice, and gives the publisher no
/// other right. This type is thread-safe.
/// </summary>
public sealed class LessonSubscriptions
{
    private const string Slot = "lesson-subscriptions";

    private readonly Lock _gate = new();
    private readonly PublicExchange _exchange;
    private readonly LessonProjection _view;

    internal LessonSubscriptions(PublicExchange exchange, LessonProjection view)
    {
        _exchange = exchange;
        _view = view;
    }

    /// <summary>Returns each subscription with the number of its lessons that this peer has.</summary>
    public async Task<IReadOnlyList<(PublishedPlaybook Playbook, int Lessons)>> ListAsync()
    {
        await _view.WaitAsync().ConfigureAwait(false);
        return _view.Read(state =>
            state
                .Subscriptions.Select(playbook =>
                    (playbook, _view.List(playbook.TaskType, ProjectScope.Unrestricted).Count(lesson => lesson.Author == playbook.Publisher))
                )
                .ToList()
        );
    }

    /// <summary>Adds a subscription, and waits briefly for its lessons. Follow the task type first. Returns a refusal, or null.</summary>
    public async Task<Refusal?> AddAsync(PublishedPlaybook playbook)
    {
        if (await ChangeAsync(known => known.Union([playbook])).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        await _exchange.FetchAsync(TaskTypeRecords.Kind, [playbook.TaskType], TimeSpan.Zero, RunExchangeLimits.CatchUpTimeout).ConfigureAwait(false);
        return null;
    }

    /// <summary>Ends a subscription. Returns a refusal, or null.</summary>
    public Task<Refusal?> RemoveAsync(PublishedPlaybook playbook) => ChangeAsync(known => known.Except([playbook]));

    /// <summary>Reads the subscriptions in this peer's record, which may be null.</summary>
    internal static List<PublishedPlaybook> Read(SignedEnvelope? record) =>
        [.. (record?.TryParse(SubscriptionList.Parser) ?? new()).Playbooks.Select(entry => new PublishedPlaybook(entry.Publisher, entry.TaskType))];

    private async Task<Refusal?> ChangeAsync(Func<List<PublishedPlaybook>, IEnumerable<PublishedPlaybook>> change)
    {
        Task<Reply<Publication>> saving;
        lock (_gate)
        {
            var playbooks = change(Read(_exchange.Records.FindOwn(Slot, Audience.Private))).ToList();
            if (playbooks.Count > CatalogLimits.MaxSubscriptions)
            {
                return new Refusal(ErrorCodes.TooLarge, $"This peer already has the maximum of {CatalogLimits.MaxSubscriptions} subscriptions. End one first.");
            }

            var list = new SubscriptionList
            {
                Playbooks = { playbooks.Select(playbook => new SubscriptionEntry { Publisher = playbook.Publisher, TaskType = playbook.TaskType }) },
            };
            saving = _exchange.Records.PublishAsync(_exchange.Records.Sign(EnvelopeTypes.Subscriptions, list.ToByteArray(), Audience.Private, Slot));
        }

        return (await saving.ConfigureAwait(false)).Refusal;
    }
}
