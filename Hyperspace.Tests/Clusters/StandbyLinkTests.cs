using System.Buffers.Binary;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Standby;
using Hyperspace.Actors.Tools.Mcp.Standby.Wire;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests the framing between the processes of a peer and the choice of the process that runs the next call.</summary>
public class StandbyLinkTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(ToolLimits.StandbyFrameBytes + 1)]
    [InlineData(-1)]
    [InlineData(3)]
    public async Task Invalid_frame_closes_the_connection(int length)
    {
        // In the last case the length prefix is correct, but the payload is not a valid message.
        var bytes = new byte[] { 0, 0, 0, 0, 0xff, 0xff, 0xff };
        BinaryPrimitives.WriteInt32BigEndian(bytes, length);
        await using var link = new StandbyLink(new MemoryStream(bytes), _time);
        Assert.Null(await link.ReadAsync());
    }

    [Fact]
    public async Task Empty_frames_are_skipped_and_other_frames_are_read_intact()
    {
        var frame = new StandbyFrame
        {
            Call = 7,
            Run = new StandbyCall { Tool = "compute", Env = { ["TOKEN"] = "secret" } },
        };
        var bytes = frame.ToByteArray();
        await using var link = new StandbyLink(new MemoryStream([0, 0, 0, 0, 0, 0, 0, (byte)bytes.Length, .. bytes]), _time);
        Assert.Equal(frame, await link.ReadAsync());
        Assert.Null(await link.ReadAsync());
    }

    [Fact]
    public async Task Idle_connection_times_out()
    {
        var begun = _time.GetTimestamp();
        await using var link = new StandbyLink(new SilentStream(), _time);
        var next = link.ReadAsync();
        while (!next.IsCompleted)
        {
            _time.Advance(TimeSpan.FromSeconds(2));
            await Task.Yield();
        }

        Assert.Null(await next);
        Assert.True(_time.GetElapsedTime(begun) > ToolLimits.StandbySilence);
    }

    [Fact]
    public async Task Call_runs_on_the_least_loaded_process_and_locally_on_a_tie()
    {
        var status = new ProcessStatus();
        var processes = new StandbyProcesses(status);
        await using var link = new StandbyLink(new SilentStream(), _time);
        var other = new StandbyProcess(link, _time);
        Assert.Null(processes.Take("server").Process);
        Assert.True(processes.TryAdd(other));

        // One call is now running locally.
        var there = processes.Take("server");
        Assert.Same(other, there.Process);
        Assert.Null(processes.Take("server").Process);
        Assert.Same(other, processes.Take("server").Process);
        Assert.Null(processes.Take(null).Process);
        there.ComeBack();
        Assert.Equal(4, status.InFlightCallCount);
        there.Dispose();
        Assert.Equal(3, status.InFlightCallCount);
        processes.Remove(other);
        Assert.Null(processes.Take("server").Process);
    }

    [Fact]
    public async Task Concurrent_calls_per_follower_are_limited()
    {
        var processes = new StandbyProcesses(new ProcessStatus());
        await using var link = new StandbyLink(new SilentStream(), _time);
        processes.TryAdd(new StandbyProcess(link, _time));
        var places = Enumerable.Range(0, 4 * ToolLimits.StandbyCalls).Select(_ => processes.Take("server")).ToList();
        Assert.Equal(ToolLimits.StandbyCalls, places.Count(place => place.Process is not null));
    }

    /// <summary>A stream that accepts all writes and never returns data.</summary>
    private sealed class SilentStream : MemoryStream
    {
        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await Task.Delay(Timeout.Infinite, cancellationToken);
            return 0;
        }
    }
}
