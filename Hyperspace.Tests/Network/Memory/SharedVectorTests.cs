using System.Collections.Concurrent;
using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models.Embedding;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.AI;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using MemoryVectors = Hyperspace.Contracts.Wire.MemoryVectors;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests that a circle embeds each note once, with the bundled model.</summary>
public sealed class SharedVectorTests : VirtualTimeTest
{
    private const int NoteCount = 20;
    private const string Fact = "The kitten sleeps on the sofa.";

    // Shares no word with any note.
    private const string Query = "cat napping couch";

    private readonly Dictionary<TestPeer, ObservedModel> _models = [];
    private TestPeer _author = null!;
    private TestPeer _member = null!;

    [Fact]
    public async Task Members_and_newcomers_embed_nothing_although_the_author_is_slow_and_never_searches()
    {
        await StartAsync();
        _models[_author].Delay = TimeSpan.FromSeconds(10);

        await ImportAsync();
        await UntilIndexedAsync(_member);
        await _author.StopAsync();
        var newcomer = await StartPeerAsync("newcomer");
        await newcomer.JoinAsync(_member);
        await Network.UntilAsync(() => ListVectors(newcomer).Count == NoteCount);

        Assert.Equal(Fact, await SearchAsync(_member));
        Assert.Equal(Fact, await SearchAsync(newcomer));
        Assert.Equal([NoteCount, 0, 0], new[] { _author, _member, newcomer }.Select(CountEmbedded));
    }

    [Theory]
    [InlineData("no model")]
    [InlineData("another model")]
    [InlineData("stops")]
    public async Task Member_embeds_what_the_author_does_not_supply(string author)
    {
        await StartAsync(hasModel: author != "no model");
        _models[_author].IsOtherModel = author == "another model";
        _models[_author].Delay = TimeSpan.FromSeconds(author == "stops" ? 10 : 0);

        await ImportAsync();
        if (author == "stops")
        {
            await Network.UntilAsync(() => ListVectors(_member).Count >= 3, TimeSpan.FromMinutes(5));
            await _author.KillAsync();
        }

        await UntilIndexedAsync(_member);
        Assert.Equal(Fact, await SearchAsync(_member));
        Assert.Equal(author == "stops" ? NoteCount - ListVectors(_member).Count : NoteCount, CountEmbedded(_member));
        Assert.NotEqual(0, CountEmbedded(_member));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Idle_author_supplies_a_single_note_also_after_its_model_failed(int failures)
    {
        await StartAsync();
        _models[_author].Failures = failures;

        await StoreAsync(Fact);

        await Network.UntilAsync(() => ListVectors(_member).Count == 1);
        Assert.Equal(Fact, await SearchAsync(_member));
        Assert.Equal(0, CountEmbedded(_member));
    }

    [Fact]
    public async Task Vectors_that_an_earlier_version_kept_after_a_deletion_are_erased()
    {
        await StartAsync();
        var id = await StoreAsync(Fact);
        await StoreAsync("Invoices are due on Friday.");
        await Network.UntilAsync(() => ListVectors(_member).Count == 2);
        var orphan = ListVectors(_member).Single(row => row.Slot == VectorSlot.For(id));
        var record = _member.Get<RecordStore>().Find(orphan.Id)!;
        await _author.CallAsync(new MemoryForget(id));
        await _member.StopAsync();
        ChangeRecords(_member, file => file.Insert(orphan, record, expiresMs: null));

        await _member.StartAsync();

        await Network.UntilAsync(() => ListVectors(_member) is [var kept] && kept.Id != orphan.Id, TimeSpan.FromHours(2));
    }

    [Fact]
    public async Task Search_does_not_wait_for_the_author_of_a_new_note()
    {
        await StartAsync(hasModel: false);
        await StoreAsync(Fact);

        Assert.Equal(Fact, await SearchAsync(_member));
    }

    [Fact]
    public async Task Notes_are_searchable_as_soon_as_a_member_has_stored_them()
    {
        await StartAsync(hasModel: false);
        await _member.StopAsync();
        await ImportAsync();
        var notes = _author.Get<RecordStore>().List([EnvelopeTypes.Memory]).ConvertAll(row => _author.Get<RecordStore>().Find(row.Id)!);
        await _author.StopAsync();
        await _member.StartAsync();
        Assert.Empty(await _member.CallAsync(new MemoryRecall("kitten")));

        // A member confirms a record at this point, before the feed has delivered it. An API call would give the feed a head start.
        _member.Get<RecordStore>().Import(notes);
        var status = await _member.AskAsync<Actors.Runtime.Engine.ActorKeys.Memory, Contracts.Memory.MemoryStatus>(
            new Contracts.Memory.MemoryCommands.GetStatus()
        );

        Assert.Equal(NoteCount, status.Searchable);
    }

    [Theory]
    [InlineData("another author", false)]
    [InlineData("too many vectors", false)]
    [InlineData("truncated", false)]
    [InlineData("no fingerprint", false)]
    [InlineData("the author's", true)]
    public async Task False_vectors_count_only_if_they_are_well_formed_and_from_the_notes_author(string forgery, bool isAccepted)
    {
        await StartAsync(hasModel: false);
        var forger = await StartPeerAsync("forger");
        await forger.JoinAsync(_member);
        var note = _author.Get<RecordExchange>().Find(await StoreAsync("Invoices are due on Friday."))!;
        var model = forger.Get<VectorStore>().Model;
        var vector = (await Network.RunAsync(model.EmbedAsync([Query], note.Audience, Contracts.Circles.ProjectScope.Unrestricted)))[0];
        var values = QuantizedVectors.From(forgery == "too many vectors" ? [vector, vector] : [vector]).ToNibbles();
        var fingerprint = QuantizedVectors.From(await Network.RunAsync(model.GetFingerprintAsync())).Truncate(32).ToBytes();
        var payload = new MemoryVectors
        {
            Model = ByteString.CopyFrom(forgery == "no fingerprint" ? fingerprint[..1] : fingerprint),
            Width = (uint)vector.Length,
            Values = ByteString.CopyFrom(forgery == "truncated" ? values[1..] : values),
        };

        var records = (forgery == "another author" ? forger : _author).Get<RecordExchange>();
        await Network.RunAsync(records.PublishAsync(records.Sign(EnvelopeTypes.MemoryVectors, payload.ToByteArray(), note.Audience, VectorSlot.For(note.Id))));
        await Network.UntilAsync(() => ListVectors(_member).Count == 1);

        Assert.Equal(isAccepted, await SearchAsync(_member) is not null);
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("overwritten by the member")]
    [InlineData("taken down")]
    [InlineData("expired")]
    [InlineData("the member leaves")]
    public async Task Vectors_are_erased_with_their_note(string fate)
    {
        await StartAsync();
        await _member.CallAsync(new CirclePromote(TestNetwork.CircleName, _author.Id));
        var id = await StoreAsync(Fact, key: "pet", expiresAt: fate == "expired" ? Network.Time.GetUtcNow().AddMinutes(10) : null);
        await SearchAsync(_author);
        await Network.UntilAsync(() => ListVectors(_member).Count == 1);
        Assert.Equal(Fact, await SearchAsync(_member));
        var record = _member.Get<RecordStore>().Find(ListVectors(_member)[0].Id)!;
        var sent = record.TryParse(MemoryVectors.Parser)!;
        byte[][] traces = [sent.Values.ToByteArray(), QuantizedVectors.FromNibbles(sent.Values.Span, sent.Width)!.Value.ToBytes()];
        await _member.StopAsync();
        Assert.All(traces, trace => Assert.True(IsOnDisk(_member, trace)));
        await _member.StartAsync();
        await _member.ConnectAsync(_author);

        await (
            fate switch
            {
                "deleted" => _author.CallAsync(new MemoryForget(id)),
                "overwritten by the member" => StoreAsync("There is no pet.", key: "pet", writer: _member),
                "taken down" => Network.RunAsync(_member.Get<CircleModeration>().RuleAsync(record.Audience.CircleId!, [id], restores: false)),
                "expired" => Network.PassAsync(TimeSpan.FromMinutes(11)),
                _ => _member.CallAsync(new CircleLeave(TestNetwork.CircleName)),
            }
        );

        await Network.UntilAsync(() => _member.Get<RecordStore>().ListSlot(record.Slot).Count == 0, TimeSpan.FromHours(2));

        // A member that missed the deletion offers the vectors again.
        _member.Get<RecordStore>().Import([record]);
        await Network.RunAsync(_member.Get<RecordExchange>().WaitForViewsAsync());
        await _member.StopAsync();
        Assert.All(traces, trace => Assert.False(IsOnDisk(_member, trace)));
    }

    [Theory]
    [InlineData("private")]
    [InlineData("public")]
    public async Task Note_outside_a_circle_has_no_vector_record(string audience)
    {
        await StartAsync();
        await _author.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(Fact), Audience: audience));

        Assert.Equal(Fact, await SearchAsync(_author));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        Assert.Empty(ListVectors(_author));
    }

    [Fact]
    public async Task Repeated_import_restart_and_repeated_delivery_embed_nothing_again()
    {
        await StartAsync();
        await _author.CallAsync(new LessonsAdd("Run the migrations before the tests."));
        await _author.CallAsync(new LearningRecall("database schema"));
        await ImportAsync();
        await UntilIndexedAsync(_author);

        await ImportAsync();
        await _author.RestartAsync();
        await _author.CallAsync(new LearningRecall("database schema"));
        await Network.RunAsync(_author.Get<RecordExchange>().WaitForViewsAsync());
        var notes = _author.Get<RecordStore>().List([EnvelopeTypes.Memory]).ConvertAll(row => row.Id);
        await _author.AskAsync<Actors.Runtime.Engine.ActorKeys.Memory, Akka.Done>(
            new RecordChanges(notes, [.. notes.Select(_author.Get<RecordStore>().Find)!])
        );

        Assert.Equal(Fact, await SearchAsync(_author));
        await UntilIndexedAsync(_author);
        await UntilIndexedAsync(_member);
        Assert.Equal([NoteCount, 0], new[] { _author, _member }.Select(CountEmbedded));
        Assert.Single(_models[_author].Texts, text => text.StartsWith("Run the migrations", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Vectors_that_were_stored_before_they_could_be_shared_are_published_after_a_restart()
    {
        await StartAsync();
        await _member.StopAsync();
        await ImportAsync();
        await UntilIndexedAsync(_author);
        await _author.StopAsync();
        ChangeRecords(_author, file => file.Execute("DELETE FROM records WHERE type = $0", EnvelopeTypes.MemoryVectors));

        await _author.StartAsync();

        await Network.UntilAsync(() => ListVectors(_author).Count == NoteCount);
        Assert.Equal(NoteCount, CountEmbedded(_author));
    }

    [Fact]
    public async Task Explicit_search_waits_for_a_loading_model_and_middleware_does_not()
    {
        await StartAsync();
        await StoreAsync(Fact);
        var schema = JsonSerializer.SerializeToElement(new { type = "object" });
        await _author.CallAsync(new ToolRegister("forecast", "Predicts rain and weather.", schema, new ToolProvider("http", "http://127.0.0.1:9")));
        await SearchAsync(_author);
        await _author.RestartAsync();
        _models[_author].Delay = TimeSpan.FromSeconds(25);

        var start = Network.Time.GetTimestamp();
        await _author.CallAsync("learning.context", new { taskType = "pets", input = "feline resting" });
        await _author.CallAsync(new LearningRecall("feline dozing", Mode: "prompt"));
        Assert.InRange(Network.Time.GetElapsedTime(start).TotalSeconds, 1, 4);

        Assert.Equal(Fact, await SearchAsync(_author));
        Assert.Single(await _author.CallAsync(new LearningRecall("young cat asleep, couch")));
        Assert.Equal("forecast", (await _author.CallAsync(new ToolDiscover("umbrella needed tomorrow"))).List![0].Name);
    }

    private static List<RecordHeader> ListVectors(TestPeer peer) => peer.Get<RecordStore>().List([EnvelopeTypes.MemoryVectors]);

    private static void ChangeRecords(TestPeer stopped, Action<SqliteStatements> change)
    {
        using var database = new SqliteDatabase(Path.Combine(stopped.DataDirectory, RecordStore.FileName), RecordTable.Schema);
        database.Write(change);
    }

    private static bool IsOnDisk(TestPeer peer, byte[] bytes) =>
        Directory.GetFiles(peer.DataDirectory, "*.db*").Any(file => File.ReadAllBytes(file).AsSpan().IndexOf(bytes) >= 0);

    private static async Task<string?> SearchAsync(TestPeer peer) => (await peer.CallAsync(new MemoryRecall(Query))) is [var best, ..] ? best.Content : null;

    private int CountEmbedded(TestPeer peer) => _models[peer].Texts.Count(text => text == Fact || text.StartsWith("Invoice ", StringComparison.Ordinal));

    private async Task StartAsync(bool hasModel = true)
    {
        _member = await StartPeerAsync("member");
        _author = await StartPeerAsync("author", hasModel);
        await Network.CreateCircleAsync([_member, _author]);
        _member.Get<VectorStore>().ExpectSearches();
    }

    private async Task<TestPeer> StartPeerAsync(string name, bool hasModel = true)
    {
        var model = new ObservedModel(Network.Time);
        var peer = await Network.StartAsync(name, configureServices: hasModel ? services => services.AddSingleton(CreateStore) : null);
        peer.IsPerson = true;
        _models[peer] = model;
        return peer;

        VectorStore CreateStore(IServiceProvider services)
        {
            var time = services.GetRequiredService<TimeProvider>();
            var embedder = new TextEmbedder(OnnxModel.Default, time, generator: model);
            return new(embedder, services.GetRequiredService<PeerOptions>(), time, services.GetRequiredService<ILogger<VectorStore>>());
        }
    }

    private async Task ImportAsync()
    {
        for (var i = 0; i < NoteCount; i++)
        {
            await StoreAsync(i == 0 ? Fact : $"Invoice {i} is due in {i + 1} days.", key: $"handbook#{i}");
        }
    }

    private async Task<string> StoreAsync(string text, string? key = null, DateTimeOffset? expiresAt = null, TestPeer? writer = null)
    {
        var request = new MemoryStore(JsonSerializer.SerializeToElement(text), Audience: TestNetwork.CircleName, ExpiresAt: expiresAt, Key: key);
        return (await (writer ?? _author).CallAsync(request)).Id!;
    }

    private Task UntilIndexedAsync(TestPeer peer) =>
        Network.PollAsync(() => peer.CallAsync(new MemoryGetStatus()), status => status.Indexed == NoteCount, TimeSpan.FromMinutes(10));

    /// <summary>Records the texts that the bundled model embeds.</summary>
    private sealed class ObservedModel(TimeProvider time) : IEmbeddingGenerator<string, Embedding<float>>
    {
        private static readonly OnnxEmbedder Bundled = new(OnnxModel.Default, TimeProvider.System);

        public ConcurrentQueue<string> Texts { get; } = [];

        public TimeSpan Delay { get; set; }

        /// <summary>The number of requests that fail next.</summary>
        public int Failures { get; set; }

        /// <summary>Whether the dimensions are reversed, which gives another vector space under the same name.</summary>
        public bool IsOtherModel { get; set; }

        public async Task<GeneratedEmbeddings<Embedding<float>>> GenerateAsync(
            IEnumerable<string> values,
            EmbeddingGenerationOptions? options = null,
            CancellationToken cancellationToken = default
        )
        {
            List<string> texts = [.. values];
            await Task.Delay(Delay, time, cancellationToken);
            if (Failures-- > 0)
            {
                throw new HttpRequestException("The model is unavailable.");
            }

            texts.ForEach(Texts.Enqueue);
            var embeddings = await Bundled.GenerateAsync(texts, options, cancellationToken);
            return IsOtherModel ? [.. embeddings.Select(embedding => new Embedding<float>(embedding.Vector.ToArray().Reverse().ToArray()))] : embeddings;
        }

        public object? GetService(Type serviceType, object? serviceKey = null) => null;

        public void Dispose() { }
    }
}
