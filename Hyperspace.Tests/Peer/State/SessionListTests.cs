using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Engine;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

public class SessionListTests
{
    [Fact]
    public async Task Stored_summary_is_listed_until_the_session_changes_or_is_erased()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions(new SessionOptions { MinEventsPerSummary = 1 }));
        await CheckSummariesAsync(engine);
    }

    [Fact]
    public async Task Session_behind_many_of_another_scope_is_listed()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        await AskAsync(engine, new SessionCommands.Begin(Id, null, Micro(1), null) { Scope = new(Audience.PrivateTo("team")) });
        var others = Enumerable
            .Range(0, 210)
            .Select(i => new SessionCommands.Begin(new($"ses_other{i}"), null, Micro(1), null) { Scope = new(Audience.Private) });
        await Task.WhenAll(others.Select(begin => AskAsync(engine, begin)));

        Assert.Equal(Id, Assert.Single(SessionList.GetNewest(engine.Options, owner => owner == Audience.PrivateTo("team"), 10).Value!).Id);
        Assert.Empty(SessionList.GetNewest(engine.Options, _ => true, 10, before: Id.Value).Value!);
    }

    /// <summary>Follows a session's summary through a first read, a change, the session's end, an erasure and its deletion.</summary>
    internal static async Task CheckSummariesAsync(EngineFixture engine)
    {
        await AskAsync(engine, new SessionCommands.Begin(Id, "agent", Micro(100), null));
        await AskAsync(engine, new SessionCommands.Get(Id));
        await Eventually.TrueAsync(() => Find() is { StepCount: 0 }, what: "the first read stores a summary");

        await AskAsync(engine, Reserve("r", 30));
        Assert.Null(Find());

        await AskAsync(engine, new SessionCommands.Commit(Id, "r", Micro(20), Work()));
        var ended = (SessionView)await AskAsync(engine, new SessionCommands.End(Id, null));
        await Eventually.TrueAsync(() => Find() is not null, what: "the ended session stores a summary");
        Assert.Equivalent(SessionSummary.From(ended), Find(), strict: true);

        var journal = JournalAccess.OpenTables(engine.System, engine.Options, Journals.Default);
        var id = SessionActor.GetPersistenceId(Id.Value);
        await journal.RewriteAsync(id, stored => stored);
        Assert.Null(Find());

        // A session that begins again under its ID must not receive the summary of the deleted one.
        await journal.SaveSummaryAsync(id, 1, [], ended.StartedAt);
        await journal.DeleteEntityAsync(id, long.MaxValue);
        await journal.SaveSummaryAsync(id, 1, [], ended.StartedAt);
        Assert.Equal(0, (await journal.LoadSnapshotAsync(JournalTables.SummaryPrefix + id)).SequenceNr);

        SessionSummary? Find() => Assert.Single(SessionList.GetNewest(engine.Options, _ => true, 1).Value!).Summary;
    }

    private static Task<object> AskAsync(EngineFixture engine, ISessionMessage command) =>
        engine.Get<ActorKeys.Sessions>().Ask<object>(command, EngineFixture.Timeout);
}
