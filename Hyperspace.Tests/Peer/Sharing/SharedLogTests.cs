using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Sharing;

public sealed class SharedLogTests : IDisposable
{
    private const int MaxEntries = 100;
    private static readonly KeyPair Keys = KeyPair.Generate();
    private static readonly Route Calls = new(Medium.Request, RpcMethods.ToolInvoke, Recipient.ForPeer("provider"));
    private static readonly Route Team = new(Medium.Circle, "", Recipient.ForCircle("team"));
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-shared-");
    private readonly FakeTimeProvider _time = new();
    private readonly SharedLog _log;

    public SharedLogTests() => _log = Open();

    private string FilePath => Path.Combine(_directory.FullName, SharedLogStore.FileName);

    public void Dispose()
    {
        _log.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public void Burst_of_calls_is_counted_and_never_evicts_a_note()
    {
        _log.Record(Team, Seal(EnvelopeTypes.Memory, new MemoryItem { Open = new MemoryContent { Text = "The first note" } }).Bytes);
        for (var i = 0; i < 1_000; i++)
        {
            _log.Record(Calls, CreateCall($"r{i}", "{}"));
            _time.Advance(TimeSpan.FromMilliseconds(50));
        }

        var calls = _log.List(new SharedFilter(SharedKinds.Call, Limit: 1_000));
        Assert.Equal(MaxEntries, calls.Count);
        Assert.Equal(1_000 - (10 * SharingLimits.MaxCallsPerWrite), Assert.Single(calls, call => call.Id == "").Count);
        Assert.Equal("The first note", Assert.Single(_log.List(new SharedFilter(SharedKinds.Note))).Summary);
    }

    [Fact]
    public void Counters_are_written_later_than_content()
    {
        _log.Count(new Route(Medium.Request, RpcMethods.CircleReconcile, Recipient.ForPeer("neighbor")));
        _time.Advance(SharingLimits.CounterWriteDelay / 2);
        Assert.False(File.Exists(FilePath));

        _log.Record(Calls, CreateCall("r", "{}"));
        _time.Advance(SharingLimits.ContentWriteDelay);
        using var afterCrash = Open();
        Assert.Equal([SharedKinds.Call, SharedKinds.Sync], afterCrash.List(new SharedFilter(IncludesSync: true)).Select(entry => entry.Kind));
        Assert.Equal(SharedKinds.Call, Assert.Single(afterCrash.List(new SharedFilter())).Kind);
    }

    [Fact]
    public void Counters_for_many_fresh_identities_are_merged()
    {
        for (var i = 0; i < SharingLimits.MaxPendingCounters + 10; i++)
        {
            _log.Count(new Route(Medium.Response, RpcMethods.CircleReconcile, Recipient.ForPeer($"peer{i}")));
        }

        Assert.Equal(10, Assert.Single(_log.List(new SharedFilter(Recipients: ["various"], IncludesSync: true))).Count);
    }

    [Fact]
    public void Secrets_are_not_stored_and_the_summary_says_that_they_were_sent()
    {
        const string secret = "sk-proj-4fT9xQ2mL7vB1nR8cZ5kW3yH6jD0sA";
        _log.Record(Calls, CreateCall("r", $$"""{"text":"use {{secret}} {{new string('x', 1_000)}}"}"""));
        _log.RecordRequest("POST", new Uri($"https://ada:hunter22@shop.example/search?key={secret}"), "apples"u8.ToArray(), hasPayment: true);

        var call = Assert.Single(_log.List(new SharedFilter(SharedKinds.Call)));
        Assert.StartsWith("(masked in this list only) translate: ", call.Summary, StringComparison.Ordinal);
        Assert.Equal(SharingLimits.MaxSummaryLength, call.Summary.Length);
        var fetch = Assert.Single(_log.List(new SharedFilter(SharedKinds.Fetch)));
        Assert.Equal(("https://shop.example", "POST /search?… with a payment apples"), (fetch.To.Name, fetch.Summary));
        _log.Dispose();
        Assert.DoesNotMatch("4fT9xQ2m|hunter22", File.ReadAllText(FilePath, Encoding.Latin1));
    }

    [Fact]
    public void Record_of_an_unknown_type_is_listed_with_its_text_fields()
    {
        var payload = new MemoryItem
        {
            Scope = ByteString.CopyFrom(0xff, 0xfe, 1),
            Open = new MemoryContent { Text = "two\nlines", Tags = { "tag" } },
        };
        var record = Seal("hyperspace.future", payload);
        _log.Record(Team, record.Bytes);
        var entry = Assert.Single(_log.List(new SharedFilter()));
        Assert.Equal((SharedKinds.Record, record.Id, "hyperspace.future: two lines, tag"), (entry.Kind, entry.Id, entry.Summary));
    }

    [Fact]
    public void Malformed_message_is_listed_by_its_size()
    {
        _log.Record(Calls, Convert.FromHexString("ffff"));
        Assert.Equal("tool.invoke: 2 bytes of binary data", Assert.Single(_log.List(new SharedFilter())).Summary);
    }

    [Fact]
    public void Filters_select_by_recipient_text_time_and_position()
    {
        foreach (var text in (string[])["Apples", "Pears", "Plums"])
        {
            _time.Advance(TimeSpan.FromMinutes(1));
            _log.Record(text == "Pears" ? Calls with { To = Recipient.ForPeer("other") } : Calls, CreateCall(text, text));
        }

        IEnumerable<string> Find(SharedFilter filter) => _log.List(filter).Select(entry => entry.Id);
        Assert.Equal(["Plums", "Pears", "Apples"], Find(new SharedFilter(Recipients: ["peer"])));
        Assert.Equal(["Plums", "Apples"], Find(new SharedFilter(Recipients: ["provider", "oth"])));
        Assert.Equal(["Apples"], Find(new SharedFilter(Text: "APPLE")));
        Assert.Equal(["Plums"], Find(new SharedFilter(Since: _time.GetUtcNow())));
        Assert.Equal(["Pears"], Find(new SharedFilter(Limit: 1, Offset: 1)));
    }

    [Fact]
    public void Text_of_a_call_expires_with_the_retention_period()
    {
        _log.Record(Calls, CreateCall("1", """{"name":"Jane"}"""));
        Assert.Single(_log.List(new(Text: "Jane")));

        _time.Advance(TimeSpan.FromDays(31));

        Assert.Empty(_log.List(new(Text: "Jane")));
    }

    private SharedLog Open() =>
        new(
            new SharedLogStore(FilePath, MaxEntries),
            Keys.PeerId,
            new Circles.FakePeerDirectory(others: Contracts.Circles.PeerRelation.Stranger),
            _time,
            NullLogger.Instance
        )
        {
            Retention = TimeSpan.FromDays(30),
        };

    private static SignedEnvelope Seal(string type, IMessage payload) => SignedEnvelope.Seal(Keys, type, payload.ToByteArray(), new HybridTime(1, 0));

    private static byte[] CreateCall(string id, string parameters) =>
        new ToolInvocation
        {
            RequestId = id,
            Tool = "translate",
            Params = parameters,
        }.ToByteArray();
}
