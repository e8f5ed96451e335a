using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Telemetry;

public class LogLineFormatterTests
{
    private static readonly FakeTimeProvider Time = new(new DateTimeOffset(2026, 2, 3, 4, 5, 6, 789, TimeSpan.Zero));

    [Fact]
    public void Line_has_a_timestamp_level_area_and_message() =>
        Assert.Equal(
            "2026-02-03T04:05:06.789Z info  network  abc connected" + Environment.NewLine,
            Write("Hyperspace.Libp2p.Switch", LogLevel.Information, "abc connected")
        );

    [Fact]
    public void Untrusted_text_cannot_inject_line_breaks_or_escape_sequences()
    {
        var line = Write("Hyperspace.Actors.Tools.ToolsActor", LogLevel.Warning, "it said: a\r\n2026-02-03T04:05:06.789Z info  payments b\u2028c\u001b[2J");
        Assert.Single(line.Trim().Split('\n', '\u2028'));
        Assert.DoesNotContain('\u001b', line);
    }

    [Fact]
    public void Stack_trace_is_written_for_errors_but_not_for_warnings()
    {
        var failure = Thrown();
        Assert.Equal(
            "2026-02-03T04:05:06.789Z warn  peer     It broke: No such thing." + Environment.NewLine,
            Write("Akka.Something", LogLevel.Warning, "It broke.", failure)
        );
        var lines = Write("Akka.Something", LogLevel.Error, "It broke.", failure).Trim().Split('\n');
        Assert.All(lines.Skip(1), line => Assert.StartsWith("    ", line, StringComparison.Ordinal));
        Assert.Contains(nameof(Thrown), string.Concat(lines), StringComparison.Ordinal);
    }

    [Fact]
    public void Json_line_is_an_object_that_includes_the_template_properties()
    {
        KeyValuePair<string, object?>[] state =
        [
            new("Peer", "abc"),
            new("Milliseconds", 12L),
            new("Time", "not the time"),
            new("More", ""),
            new("0", "numbered"),
            new("{OriginalFormat}", "…"),
        ];
        var line = Write("Hyperspace.Actors.Recursive.TaskActor", LogLevel.Error, "a\nb", Thrown(), isJson: true, state);
        Assert.Single(line.Trim().Split('\n'));
        var json = JsonNode.Parse(line)!.AsObject();
        Assert.Equal(["time", "level", "area", "message", "error", "peer", "milliseconds"], json.Select(p => p.Key));
        Assert.Equal("2026-02-03T04:05:06.789Z", json["time"]!.GetValue<string>());
        Assert.Equal(("error", "tasks", "a\nb", 12), (Text("level"), Text("area"), Text("message"), json["milliseconds"]!.GetValue<int>()));

        string Text(string name) => json[name]!.GetValue<string>();
    }

    [Fact]
    public void Every_component_has_a_documented_log_area()
    {
        var areas = ProductAssemblies
            .Actors.SelectMany(assembly => assembly.GetTypes())
            .Concat(typeof(PeerId).Assembly.GetTypes())
            .Select(type => type.FullName!)
            .Where(name => name.StartsWith("Hyperspace.", StringComparison.Ordinal))
            .GroupBy(LogAreas.FromCategory, name => string.Join('.', name.Split('.', '+').Take(3)))
            .ToDictionary(area => area.Key, area => area.Distinct().Order(StringComparer.Ordinal).ToList());
        Assert.Equal(LogAreas.All.Order(StringComparer.Ordinal), areas.Keys.Order(StringComparer.Ordinal));
        Assert.All(areas[LogAreas.Peer], part =>
            Assert.Contains(
                part,
                (string[])
                    [
                        "Hyperspace.Actors.EngineExtensions",
                        "Hyperspace.Actors.ClusterFollowerExtensions",
                        "Hyperspace.Actors.PeerExtensions",
                        "Hyperspace.Actors.Runtime",
                    ]
            )
        );
    }

    [Fact]
    public void Suppressed_messages_are_counted_and_reported_with_the_next_line()
    {
        var time = new FakeTimeProvider();
        var pace = new LogRateLimiter(time, burst: 2, TimeSpan.FromSeconds(10));
        Assert.Equal([true, true, false, false], Enumerable.Range(0, 4).Select(i => pace.TryTake(out var _)));
        time.Advance(TimeSpan.FromSeconds(10));
        Assert.True(pace.TryTake(out var more));
        Assert.Contains("2 similar messages suppressed", more, StringComparison.Ordinal);
        Assert.False(pace.TryTake(out _));
        time.Advance(TimeSpan.FromHours(1));
        Assert.True(pace.TryTake(out more));
        Assert.Contains("1 similar messages suppressed", more, StringComparison.Ordinal);
        Assert.True(pace.TryTake(out more));
        Assert.Equal("", more);
    }

    [Fact]
    public void Repeated_dial_failure_is_logged_less_often_until_its_reason_changes()
    {
        var (address, failed, loggedAttempts) = (Multiaddr.Parse("/ip4/127.0.0.1/tcp/1"), DialLogThrottle.None, new List<int>());
        for (var times = 1; times <= 20; times++)
        {
            (failed, var isNews) = failed.RecordFailure(address, "refused");
            if (isNews)
            {
                loggedAttempts.Add(times);
            }
        }

        Assert.Equal([1, 8, 16], loggedAttempts);
        Assert.True(failed.RecordFailure(address, "no answer").IsNews);
        (failed, var isReached) = failed.RecordSuccess(address);
        Assert.True(isReached);
        Assert.False(failed.RecordSuccess(address).IsNews);
    }

    private static string Write(
        string category,
        LogLevel level,
        string message,
        Exception? exception = null,
        bool isJson = false,
        IReadOnlyList<KeyValuePair<string, object?>>? state = null
    )
    {
        using var writer = new StringWriter();
        var entry = new LogEntry<IReadOnlyList<KeyValuePair<string, object?>>>(level, category, 0, state ?? [], exception, (_, _) => message);
        new LogLineFormatter(isJson, Time).Write(entry, null, writer);
        return writer.ToString();
    }

    private static InvalidOperationException Thrown()
    {
        try
        {
            throw new InvalidOperationException("No such thing.");
        }
        catch (InvalidOperationException e)
        {
            return e;
        }
    }
}
