using System.Globalization;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the limits on the memory and disk space that other peers can consume through a playbook.</summary>
public class PlaybookBoundsTests
{
    [Fact]
    public void Single_author_cannot_exceed_the_per_author_limit_in_an_empty_playbook()
    {
        var state = PlaybookState.Empty("self", new PlaybookLimits(MaxLocal: 8, MaxRemote: 64, MaxPerAuthor: 5));
        for (var i = 0; i < 20; i++)
        {
            state = Merge(Merge(state, Runs.Delta(1, $"Advice {i}.", (ulong)i, 0, i)), Runs.Tombstone(1, $"Advice {i}.", 2, 0, (ulong)(1 + i), 100 + i));
        }

        Assert.Equal(["Advice 19.", "Advice 18.", "Advice 17.", "Advice 16.", "Advice 15."], state.Records.Select(record => record.Count.Text));
        Assert.Equal(5, state.Tombstones.Count);
        Assert.Contains(Merge(state, Runs.Delta(2, "Another.", 1, 0)).Records, record => record.Count.Text == "Another.");
        Assert.True(PlaybookLimits.Strangers is { MaxPerAuthor: 512, MaxRemote: 2_048, MaxRemoteTombstones: 2_048 });
    }

    [Fact]
    public void New_lesson_of_a_trusted_author_evicts_the_oldest_record_of_the_largest_author()
    {
        var state = PlaybookState.Empty("self", PlaybookLimits.Default with { MaxRemote = 4, MaxPerAuthor = 3 });
        SignedEnvelope[] records =
        [
            Runs.Delta(2, "Other.", 0, 0),
            .. Enumerable.Range(1, 3).Select(i => Runs.Delta(1, $"Rated {i}.", 5, 0, i)),
            Runs.Delta(1, "New.", 0, 0, 4),
            Runs.Delta(3, "Third.", 0, 0, 5),
        ];
        foreach (var order in (IEnumerable<SignedEnvelope>[])[records, Enumerable.Reverse(records)])
        {
            Assert.Equal(["New.", "Other.", "Rated 3.", "Third."], order.Aggregate(state, Merge).Records.Select(record => record.Count.Text).Order());
        }
    }

    [Fact]
    public void Largest_local_delta_fits_in_an_envelope_and_a_larger_delta_is_rejected()
    {
        var state = PlaybookState.Empty(Runs.Author(1).PeerId.ToString(), PlaybookLimits.Default);
        var read = Playbook.Build(Runs.TaskType, [], state.Select(), AuthorWeights.Uniform(state.Self));
        var texts = Enumerable
            .Range(0, PlaybookRules.MaxInsights)
            .Select(i => new string('x', PlaybookRules.MaxTextBytes - 2) + i.ToString("x2", CultureInfo.InvariantCulture));
        var deltas = state.Reflect(Runs.TaskType, new Reflection([], [.. texts.Select(text => new Insight(new string('s', 32), text))]), null, read);
        Assert.Equal(PlaybookRules.MaxInsights, deltas.Sum(delta => delta.Bullets.Count));
        foreach (var bullet in deltas.SelectMany(delta => delta.Bullets))
        {
            bullet.Helpful = bullet.Harmful = bullet.Neutral = PlaybookRules.MaxCount;
            bullet.Project = new string('界', 64);
            bullet.Replaces.AddRange(Enumerable.Repeat(new string('a', 32), PlaybookRules.MaxReplaced));
            var tool = new BulletTool { Id = new string('t', PlaybookRules.MaxToolIdBytes), DefinitionHash = new string('h', 16) };
            bullet.Tools.AddRange(Enumerable.Repeat(tool, PlaybookRules.MaxTools));
            bullet.Sources.AddRange(Enumerable.Range(0, PlaybookRules.MaxSources).Select(i => i.ToString("x64", CultureInfo.InvariantCulture)));
        }

        Assert.All(deltas, delta => Assert.NotNull(PlaybookRecords.Read(Runs.Seal(1, EnvelopeTypes.PlaybookDelta, delta), Runs.TaskType, out _)));

        var all = new EvidenceSeen
        {
            Helpful = PlaybookRules.MaxCount,
            Harmful = PlaybookRules.MaxCount,
            Neutral = PlaybookRules.MaxCount,
        };
        var tombstone = new BulletTombstone { BulletId = new string('a', 32), Others = all };
        tombstone.Seen.AddRange(
            Enumerable
                .Range(10, PlaybookRules.MaxAuthorsSeen)
                .Select(i => new EvidenceSeen(all) { Author = Runs.Author(1).PeerId.ToString()[..^2] + i.ToString(CultureInfo.InvariantCulture) })
        );
        var buried = new PlaybookDelta { TaskType = Runs.TaskType };
        buried.Tombstones.AddRange(Enumerable.Repeat(tombstone, PlaybookRules.MaxBulletsPerDelta));
        Assert.NotNull(PlaybookRecords.Read(Runs.Seal(1, EnvelopeTypes.PlaybookDelta, buried), Runs.TaskType, out _));

        buried.Tombstones.Add(tombstone);
        Assert.Null(PlaybookRecords.Read(Runs.Seal(1, EnvelopeTypes.PlaybookDelta, buried), Runs.TaskType, out var refusal));
        Assert.Equal(ErrorCodes.TooLarge, refusal!.Code);
    }

    [Fact]
    public void Snapshots_of_a_large_state_write_no_more_bytes_than_the_events_between_them()
    {
        var pace = new SnapshotPolicy(minEvents: 10);
        var (written, snapshots) = (0L, 0L);
        for (var i = 0; i < 10_000; i++)
        {
            // The state stays at the size of 100 events, because new events replace old content.
            pace.RecordEvent(50);
            written += 50;
            if (pace.IsDue(5_000))
            {
                snapshots += 5_000;
            }
        }

        Assert.Equal(written, snapshots);

        var due = Enumerable
            .Range(0, 30)
            .Count(_ =>
            {
                pace.RecordEvent(50);
                return pace.IsDue(1);
            });
        Assert.Equal(3, due);
    }

    private static PlaybookState Merge(PlaybookState state, SignedEnvelope envelope) => state.Merge(envelope, Runs.TaskType, out _);
}
