using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Tests.Engine;

public class JournaledActorTests() : LongTimeoutTestKit(UnreliableJournal.Settings)
{
    private const int EventsPerSnapshot = 3;

    private static readonly Refusal CustomRefusal = new(ErrorCodes.JournalFailed, "The note was not taken.");

    [Theory]
    [InlineData(Journals.Default)]
    [InlineData(Journals.Payments)]
    public async Task Snapshot_deletes_older_snapshots_and_events_when_events_are_not_retained(string journal)
    {
        var notes = Start("notes", journal, keepsEvents: false);
        Write(notes, "1", "2", "3", "4", "5", "6", "7");

        // The actor deletes only after the store confirms the snapshot, so it must still be running.
        await AwaitAssertAsync(async () => Assert.Equal("7", await ReadAsync("notes", journal, SnapshotSelectionCriteria.None)));
        await AwaitAssertAsync(async () => Assert.Equal("7", await ReadAsync("notes", journal, new SnapshotSelectionCriteria(5))));
        Stop(notes);
        Assert.Equal("snapshot 123456, 7", await ReadAsync("notes", journal, SnapshotSelectionCriteria.Latest));
    }

    [Fact]
    public async Task Events_are_retained_unless_the_actor_opts_out()
    {
        var notes = Start("kept", Journals.Payments);
        Write(notes, "1", "2", "3", "4", "5", "6", "7");
        await AwaitAssertAsync(async () => Assert.Equal("1, 2, 3, 4, 5, 6, 7", await ReadAsync("kept", Journals.Payments, new SnapshotSelectionCriteria(5))));
        Stop(notes);
        Assert.Equal("snapshot 123456, 7", await ReadAsync("kept", Journals.Payments, SnapshotSelectionCriteria.Latest));
    }

    [Fact]
    public async Task Failed_snapshot_is_logged_and_deletes_nothing()
    {
        var notes = Start("notes", Journals.Default, keepsEvents: false);
        Write(notes, "1", "2", "3");
        await AwaitAssertAsync(async () => Assert.Equal("", await ReadAsync("notes", Journals.Default, SnapshotSelectionCriteria.None)));
        EventFilter.Warning(start: "Failed to save a snapshot of notes").ExpectOne(() => Write(notes, "4", "5", "unsaved"));
        Stop(notes);
        Assert.Equal("snapshot 123, 4, 5, unsaved", await ReadAsync("notes", Journals.Default, SnapshotSelectionCriteria.Latest));
    }

    [Fact]
    public void Failed_deletion_is_logged_and_the_actor_continues()
    {
        var notes = Start("stuck", Journals.Default, keepsEvents: false);
        EventFilter
            .Warning(message: "Failed to delete old events of stuck.")
            .ExpectOne(() => EventFilter.Warning(message: "Failed to delete old snapshots of stuck.").ExpectOne(() => Write(notes, "1", "2", "3")));
        Write(notes, "4");
    }

    [Fact]
    public void Rejected_event_returns_the_actors_refusal_and_the_actor_continues()
    {
        var notes = Start("notes", Journals.Default);
        notes.Tell(new Note("rejected"), TestActor);
        Assert.Same(CustomRefusal, ExpectMsg<Refusal>());
        Write(notes, "1");
        Assert.Equal("1", TextOf(notes));
    }

    [Fact]
    public async Task Journal_failure_returns_the_actors_refusal_and_stops_the_actor()
    {
        var notes = Watch(Start("notes", Journals.Default));
        Write(notes, "1");
        notes.Tell(new Note("failed"), TestActor);
        Assert.Same(CustomRefusal, ExpectMsg<Refusal>());
        ExpectTerminated(notes);
        Assert.Equal("1", await ReadAsync("notes", Journals.Default, SnapshotSelectionCriteria.Latest));
    }

    [Fact]
    public void Refusal_goes_to_the_reply_to_actor_instead_of_the_sender()
    {
        var (replyTo, notes) = (CreateTestProbe(), Start("notes", Journals.Default));
        notes.Tell(new NotesFor(replyTo, ["rejected"]), TestActor);
        Assert.Same(CustomRefusal, replyTo.ExpectMsg<Refusal>());
        notes.Tell(new NotesFor(ActorRefs.Nobody, ["rejected"]), TestActor);
        notes.Tell(new NotesFor(replyTo, ["1"]), TestActor);
        Assert.Equal("taken: 1", replyTo.ExpectMsg<string>());

        // The refusal for the next write goes to the sender again.
        notes.Tell(new Note("rejected"), TestActor);
        Assert.Same(CustomRefusal, ExpectMsg<Refusal>());
        notes.Tell(new NotesFor(replyTo, ["failed"]), TestActor);
        Assert.Same(CustomRefusal, replyTo.ExpectMsg<Refusal>());
        ExpectNoMsg(TimeSpan.Zero);
    }

    [Fact]
    public void Batch_of_events_is_atomic_and_the_caller_gets_one_reply()
    {
        var (replyTo, notes) = (CreateTestProbe(), Start("notes", Journals.Default));
        notes.Tell(new NotesFor(replyTo, ["1", "rejected", "2"]), TestActor);
        Assert.Same(CustomRefusal, replyTo.ExpectMsg<Refusal>());
        notes.Tell(new NotesFor(replyTo, ["3", "4"]), TestActor);
        Assert.Equal("taken: 34", replyTo.ExpectMsg<string>());
        notes.Tell(new Note("rejected"), TestActor);
        Assert.Same(CustomRefusal, ExpectMsg<Refusal>());
        replyTo.ExpectNoMsg(TimeSpan.Zero);
        Assert.Equal("34", TextOf(notes));
    }

    private IActorRef Start(string id, string journal, bool keepsEvents = true, SnapshotSelectionCriteria? from = null) =>
        Sys.ActorOf(Props.Create(() => new Notes(id, journal, keepsEvents, from ?? SnapshotSelectionCriteria.Latest)));

    private void Write(IActorRef notes, params string[] texts)
    {
        foreach (var text in texts)
        {
            notes.Tell(new Note(text), TestActor);
            Assert.Equal("taken: " + text, ExpectMsg<string>());
        }
    }

    private string TextOf(IActorRef notes)
    {
        notes.Tell(new Read(), TestActor);
        return ExpectMsg<(string Text, string Recovered)>().Text;
    }

    private void Stop(IActorRef notes)
    {
        Watch(notes);
        Sys.Stop(notes);
        ExpectTerminated(notes);
    }

    /// <summary>Recovers an actor with the given snapshot criteria, and returns the replayed snapshot and events in order.</summary>
    private async Task<string> ReadAsync(string id, string journal, SnapshotSelectionCriteria from)
    {
        var reader = Start(id, journal, from: from);
        var (_, recovered) = await reader.Ask<(string Text, string Recovered)>(new Read(), RemainingOrDefault);
        await reader.GracefulStop(RemainingOrDefault);
        return recovered;
    }

    private sealed record Note(string Text);

    private sealed record NotesFor(IActorRef ReplyTo, IReadOnlyList<string> Texts);

    private sealed record Read;

    private sealed class Notes : JournaledActor
    {
        private readonly List<string> _recovered = [];
        private string _text = "";

        public Notes(string id, string journal, bool keepsEvents, SnapshotSelectionCriteria from)
            : base(id, journal)
        {
            RetainsEvents = keepsEvents;
            Recovery = new Recovery(from);
            Recover<SnapshotOffer>(offer =>
            {
                _text = (string)offer.Snapshot;
                _recovered.Add("snapshot " + _text);
            });
            Recover<string>(text =>
            {
                _text += text;
                _recovered.Add(text);
            });
            Command<Note>(note => Persist(note.Text, text =>
                {
                    Apply(text);
                    Sender.Tell("taken: " + text);
                }));
            Command<NotesFor>(notes =>
            {
                if (notes.Texts is [var only])
                {
                    PersistFor(notes.ReplyTo, only, text =>
                    {
                        Apply(text);
                        notes.ReplyTo.Tell("taken: " + text);
                    });
                }
                else
                {
                    PersistAllFor(notes.ReplyTo, notes.Texts, Apply, () => notes.ReplyTo.Tell("taken: " + string.Concat(notes.Texts)));
                }
            });
            Command<Read>(_ => Sender.Tell((_text, string.Join(", ", _recovered))));
        }

        public override Recovery Recovery { get; }

        protected override bool RetainsEvents { get; }

        protected override object WriteFailedReply => CustomRefusal;

        private void Apply(string text)
        {
            _text += text;
            SaveSnapshotEvery(EventsPerSnapshot, () => _text);
        }
    }
}
