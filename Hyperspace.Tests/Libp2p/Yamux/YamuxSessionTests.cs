using Hyperspace.Libp2p.Yamux;

namespace Hyperspace.Tests.Libp2p.Yamux;

public class YamuxSessionTests
{
    private static readonly YamuxOptions Options = new() { MaxInboundStreams = 4, AckBacklog = 3 };
    private static readonly TimeSpan Start = TimeSpan.Zero;
    private readonly RecordingHost _host = new();
    private readonly YamuxSession _listener;

    public YamuxSessionTests() => _listener = new YamuxSession(dialer: false, Options, _host);

    [Fact]
    public void Headers_match_the_wire_format_of_the_specification()
    {
        var session = new YamuxSession(dialer: true, Options, _host);
        var stream = session.Open(Start);
        session.Write(stream, "hi"u8);
        session.CloseWrite(stream);
        session.Ping(Start);
        session.GoAway(YamuxGoAway.Normal);
        Assert.Equal(
            "000100010000000100000000"
                + "000000000000000100000002"
                + "6869"
                + "000100040000000100000000"
                + "000200010000000000000000"
                + "000300000000000000000000",
            Convert.ToHexStringLower(_host.Take())
        );
    }

    [Fact]
    public void Listener_uses_even_stream_ids_and_dialer_uses_odd_ids()
    {
        Assert.Equal([2u, 4u], new[] { _listener.Open(Start).Id, _listener.Open(Start).Id });
        var dialer = new YamuxSession(dialer: true, Options, _host);
        Assert.Equal([1u, 3u], new[] { dialer.Open(Start).Id, dialer.Open(Start).Id });
    }

    [Fact]
    public void First_frame_sent_on_an_inbound_stream_carries_the_ACK_flag()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        var stream = Assert.Single(_host.Opened);
        Assert.Empty(_host.Frames);
        _listener.Write(stream, "a"u8);
        _listener.Write(stream, "b"u8);
        Assert.Equal([YamuxFlags.Ack, YamuxFlags.None], _host.Frames.Select(f => f.Flags));
    }

    [Fact]
    public void Stream_that_exceeds_the_unread_budget_is_reset_and_other_streams_continue()
    {
        var session = new YamuxSession(dialer: false, Options with { UnreadBudget = 1000 }, _host);
        Receive(session, YamuxType.Data, YamuxFlags.Syn, 1, new byte[600]);
        Receive(session, YamuxType.Data, YamuxFlags.Syn, 3, new byte[400]);
        Assert.Empty(_host.ResetStreams);
        Receive(session, YamuxType.Data, YamuxFlags.None, 3, new byte[1]);
        Assert.Equal([3u], _host.ResetStreams);
        Assert.Equal((YamuxFlags.Rst, 3u), (_host.Frames[^1].Flags, _host.Frames[^1].StreamId));
        Assert.Equal(400, _host.Received[3].Length);

        // The unread bytes of a reset stream count toward the budget until its reader discards them.
        Receive(session, YamuxType.Data, YamuxFlags.Syn, 5, new byte[1]);
        Assert.Equal([3u, 5u], _host.ResetStreams);
        session.Discard(_host.Opened[1], Start);
        session.Consumed(_host.Opened[0], 600, Start);
        Receive(session, YamuxType.Data, YamuxFlags.Syn, 7, new byte[1000]);
        Assert.Equal(1000, _host.Received[7].Length);
        Assert.Equal([3u, 5u], _host.ResetStreams);
    }

    [Fact]
    public void Opening_frame_can_carry_data_and_FIN_applies_after_the_data()
    {
        Receive(YamuxType.Data, YamuxFlags.Syn | YamuxFlags.Fin, 1, 3, "abc"u8.ToArray());
        Assert.Equal("abc"u8.ToArray(), _host.Received[1].ToArray());
        Assert.Equal([1u], _host.Closed);
    }

    [Fact]
    public void Data_received_before_a_reset_is_kept()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        Receive(YamuxType.Data, YamuxFlags.None, 1, 3, "abc"u8.ToArray());
        Receive(YamuxType.WindowUpdate, YamuxFlags.Rst, 1, 0);
        Assert.Equal("abc"u8.ToArray(), _host.Received[1].ToArray());
        Assert.Equal([1u], _host.ResetStreams);
        Assert.Equal(0, _listener.StreamCount);
    }

    [Fact]
    public void Writing_stops_at_the_send_window_and_resumes_after_a_window_update()
    {
        var stream = _listener.Open(Start);
        var data = new byte[300_000];
        var written = 0;
        int count;
        while ((count = _listener.Write(stream, data.AsSpan(written))) > 0)
        {
            written += count;
        }

        Assert.Equal(256 * 1024, written);
        Assert.All(_host.Frames.Where(f => f.Type == YamuxType.Data), f => Assert.InRange(f.Length, 1u, (uint)YamuxLimits.MaxFrameSize));
        Receive(YamuxType.WindowUpdate, YamuxFlags.Ack, stream.Id, 10);
        Assert.Equal([stream.Id], _host.WindowsOpened);
        Assert.Equal(10, _listener.Write(stream, data.AsSpan(written)));
    }

    [Fact]
    public void Window_update_covers_only_consumed_bytes()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        Receive(YamuxType.Data, YamuxFlags.None, 1, 200_000, new byte[200_000]);
        Assert.Empty(_host.Frames);
        _listener.Consumed(_host.Opened[0], 100_000, Start);
        Assert.Empty(_host.Frames);
        _listener.Consumed(_host.Opened[0], 50_000, Start);
        var update = Assert.Single(_host.Frames);
        Assert.Equal((YamuxType.WindowUpdate, YamuxFlags.Ack, 150_000u), (update.Type, update.Flags, update.Length));
    }

    [Fact]
    public void Window_consumed_within_four_round_trips_grows_up_to_the_maximum()
    {
        var now = Start;
        _listener.Ping(now);
        Receive(YamuxType.Ping, YamuxFlags.Ack, 0, 0, now: now + TimeSpan.FromMilliseconds(100));
        Assert.Equal(TimeSpan.FromMilliseconds(100), _listener.RoundTrip);
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        var stream = _host.Opened[0];
        for (var i = 0; i < 12; i++)
        {
            now += TimeSpan.FromMilliseconds(100);
            var burst = stream.ReceiveWindow;
            Receive(YamuxType.Data, YamuxFlags.None, 1, burst, new byte[burst]);
            _listener.Consumed(stream, burst, now);
        }

        Assert.Equal(Options.MaxWindow, stream.TargetWindow);
        Assert.Equal(Options.MaxWindow, stream.ReceiveWindow);
    }

    [Fact]
    public void Auto_tuning_stops_at_the_limit_of_the_stream()
    {
        _listener.Ping(Start);
        Receive(YamuxType.Ping, YamuxFlags.Ack, 0, 0, now: TimeSpan.FromMilliseconds(100));
        Receive(YamuxType.Data, YamuxFlags.Syn, 1, 200_000, new byte[200_000]);
        var stream = _host.Opened[0];
        stream.AutoTuneLimit = 300_000;
        _listener.Consumed(stream, 200_000, Start);
        Assert.Equal(stream.AutoTuneLimit, stream.TargetWindow);
    }

    [Fact]
    public void Speculative_windows_leave_half_of_the_budget_for_announced_messages()
    {
        const uint Large = 2 * YamuxOptions.InitialWindow;
        var session = new YamuxSession(dialer: true, Options with { WindowBudget = Large }, _host);
        var (first, second, third) = (session.Open(Start), session.Open(Start), session.Open(Start));
        session.GrowWindow(first, Large, isSpeculative: true);
        session.GrowWindow(second, Large, isSpeculative: true);
        Assert.Equal((Large, YamuxOptions.InitialWindow), (first.ReceiveWindow, second.ReceiveWindow));

        session.GrowWindow(second, Large, isSpeculative: false);
        session.GrowWindow(third, Large, isSpeculative: false);
        Assert.Equal((Large, YamuxOptions.InitialWindow), (second.ReceiveWindow, third.ReceiveWindow));

        session.Reset(first);
        session.GrowWindow(third, Large, isSpeculative: false);
        Assert.Equal(Large, third.ReceiveWindow);
    }

    [Fact]
    public void Round_trip_is_smoothed_over_pings_and_stream_acknowledgments()
    {
        var (second, stream) = (TimeSpan.FromSeconds(1), _listener.Open(Start));
        _listener.Ping(Start);
        Receive(YamuxType.Ping, YamuxFlags.Ack, 0, 0, now: second);
        Receive(YamuxType.WindowUpdate, YamuxFlags.Ack, stream.Id, 0, now: 9 * second);
        Assert.Equal(2 * second, _listener.SmoothedRoundTrip);

        Receive(YamuxType.WindowUpdate, YamuxFlags.Ack, _listener.Open(9 * second).Id, 0, now: 10 * second);
        Assert.Equal(1.5 * second, _listener.SmoothedRoundTrip);
    }

    [Fact]
    public void Window_does_not_grow_for_a_slow_reader()
    {
        _listener.Ping(Start);
        Receive(YamuxType.Ping, YamuxFlags.Ack, 0, 0, now: TimeSpan.FromMilliseconds(1));
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        Receive(YamuxType.Data, YamuxFlags.None, 1, 200_000, new byte[200_000]);
        _listener.Consumed(_host.Opened[0], 200_000, TimeSpan.FromSeconds(1));
        Assert.Equal(YamuxOptions.InitialWindow, _host.Opened[0].TargetWindow);
    }

    [Fact]
    public void Streams_over_the_ACK_backlog_or_the_inbound_limit_are_reset()
    {
        for (var id = 1u; id <= 7; id += 2)
        {
            Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, id, 0);
        }

        Assert.Equal(3, _host.Opened.Count);
        Assert.Equal((YamuxFlags.Rst, 7u), (_host.Frames[^1].Flags, _host.Frames[^1].StreamId));

        _host.Opened.ForEach(s => _listener.Write(s, "x"u8));
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 9, 0);
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 11, 0);
        Assert.Equal(4, _host.Opened.Count);
        Assert.Equal((YamuxFlags.Rst, 11u), (_host.Frames[^1].Flags, _host.Frames[^1].StreamId));
    }

    [Fact]
    public void Frames_for_a_locally_reset_stream_are_ignored()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        _listener.Reset(_host.Opened[0]);
        Receive(YamuxType.Data, YamuxFlags.None, 1, 3, "abc"u8.ToArray());
        Receive(YamuxType.WindowUpdate, YamuxFlags.Fin, 1, 5);
        Receive(YamuxType.Ping, YamuxFlags.Syn, 0, 77);
        Assert.Empty(_host.Received);
        Assert.Equal((YamuxType.Ping, YamuxFlags.Ack, 77u), (_host.Frames[^1].Type, _host.Frames[^1].Flags, _host.Frames[^1].Length));
    }

    [Theory]
    [InlineData("010000000000000100000000")] // unsupported version
    [InlineData("000400000000000100000000")] // unknown frame type
    [InlineData("000000000000000000000001")] // data on stream 0
    [InlineData("000100010000000000000000")] // opens stream 0
    [InlineData("000100010000000200000000")] // opens a stream with the local side's id parity
    [InlineData("000200010000000500000000")] // a ping on a stream
    [InlineData("000200020000000000000009")] // unsolicited pong
    [InlineData("000200000000000000000009")] // a ping without a flag
    [InlineData("000300000000000700000000")] // GoAway on a stream
    [InlineData("000000010000000100040001")] // more data than the initial window, rejected at the header
    [InlineData("00000000000000017fffffff")] // 2 GiB for a stream that does not exist
    [InlineData("000100010000000100000000" + "000100010000000100000000")] // opens the same stream twice
    [InlineData("0001000100000001fffc0000")] // grows the window beyond 4 GiB
    public void Protocol_violation_throws_YamuxException(string hex) =>
        Assert.Throws<YamuxException>(() => _listener.Receive(Convert.FromHexString(hex), Start));

    [Fact]
    public void Data_after_FIN_or_beyond_the_window_throws_YamuxException()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        Receive(YamuxType.WindowUpdate, YamuxFlags.Fin, 1, 0);
        Assert.Throws<YamuxException>(() => Receive(YamuxType.Data, YamuxFlags.None, 1, 1, [0]));

        var other = new YamuxSession(dialer: false, Options, new RecordingHost());
        var all = new byte[YamuxHeader.Size + 256 * 1024];
        new YamuxHeader(YamuxType.Data, YamuxFlags.Syn, 1, 256 * 1024).Write(all);
        other.Receive(all, Start);
        new YamuxHeader(YamuxType.Data, YamuxFlags.None, 1, 1).Write(all);
        Assert.Throws<YamuxException>(() => other.Receive(all.AsSpan(0, YamuxHeader.Size), Start));
    }

    [Fact]
    public void Ping_is_sent_after_30_seconds_and_a_missing_pong_ends_the_session()
    {
        _listener.Tick(TimeSpan.FromSeconds(29));
        Assert.Empty(_host.Frames);
        _listener.Tick(TimeSpan.FromSeconds(30));
        Assert.Equal(YamuxType.Ping, Assert.Single(_host.Frames).Type);
        _listener.Tick(TimeSpan.FromSeconds(45));
        Assert.Single(_host.Frames);
        Assert.Throws<YamuxException>(() => _listener.Tick(TimeSpan.FromSeconds(50)));
    }

    [Fact]
    public void Incoming_ping_postpones_the_keep_alive()
    {
        var silence = TimeSpan.FromSeconds(165);
        Receive(YamuxType.Ping, YamuxFlags.Syn, 0, 7, now: TimeSpan.FromSeconds(150));
        _listener.Tick(TimeSpan.FromSeconds(314), silence);
        Assert.Equal(YamuxFlags.Ack, Assert.Single(_host.Frames).Flags);
        _listener.Tick(TimeSpan.FromSeconds(315), silence);
        Assert.Equal((YamuxType.Ping, YamuxFlags.Syn), (_host.Frames[^1].Type, _host.Frames[^1].Flags));
    }

    [Fact]
    public void Ping_does_not_time_out_while_other_data_arrives()
    {
        var remote = new RecordingHost();
        new YamuxSession(true, Options, remote).Open(Start);
        _listener.Tick(TimeSpan.FromSeconds(30));
        _listener.Receive(remote.Take(), TimeSpan.FromSeconds(45));
        _listener.Tick(TimeSpan.FromSeconds(64));
        Assert.Throws<YamuxException>(() => _listener.Tick(TimeSpan.FromSeconds(65)));
    }

    [Fact]
    public void Unanswered_data_is_confirmed_once_without_opening_the_window()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        _listener.ConfirmReceipt();
        Assert.Empty(_host.Frames);

        Receive(YamuxType.Data, YamuxFlags.None, 1, 3, "abc"u8.ToArray());
        _listener.ConfirmReceipt();
        _listener.ConfirmReceipt();
        Assert.Equal(new YamuxHeader(YamuxType.WindowUpdate, YamuxFlags.Ack, 1, 0), Assert.Single(_host.Frames));
    }

    [Fact]
    public void Frame_that_arrives_slowly_is_confirmed_meanwhile()
    {
        Receive(YamuxType.Data, YamuxFlags.Syn, 1, 3, "abc"u8.ToArray());
        _listener.ConfirmReceipt();

        Assert.DoesNotContain([0, 1, 2], second => _listener.ConfirmProgress(TimeSpan.FromSeconds(second), isPartial: false));
        Assert.Equal([4, 6], Enumerable.Range(3, 4).Where(second => _listener.ConfirmProgress(TimeSpan.FromSeconds(second), isPartial: true)).ToList());
        Assert.Equal(3, _host.Frames.Count(frame => frame is { Type: YamuxType.WindowUpdate, Length: 0 }));
    }

    [Fact]
    public void Stream_that_the_remote_never_closes_is_reset_after_the_linger_timeout()
    {
        Receive(YamuxType.WindowUpdate, YamuxFlags.Syn, 1, 0);
        _listener.CloseWrite(_host.Opened[0]);
        _listener.Discard(_host.Opened[0], Start);
        Receive(YamuxType.Data, YamuxFlags.None, 1, 3, "abc"u8.ToArray());
        Assert.Empty(_host.Received);
        _listener.Tick(Options.LingerTimeout - TimeSpan.FromSeconds(1));
        Assert.Equal(1, _listener.StreamCount);
        _listener.Tick(Options.LingerTimeout);
        Assert.Equal(0, _listener.StreamCount);
        Assert.Equal([1u], _host.ResetStreams);
        Assert.Equal(YamuxFlags.Rst, _host.Frames[^1].Flags);
    }

    private void Receive(YamuxType type, YamuxFlags flags, uint id, uint length, byte[]? payload = null, TimeSpan? now = null)
    {
        var frame = new byte[YamuxHeader.Size + (payload?.Length ?? 0)];
        new YamuxHeader(type, flags, id, length).Write(frame);
        payload?.CopyTo(frame, YamuxHeader.Size);
        _listener.Receive(frame, now ?? Start);
    }

    private static void Receive(YamuxSession session, YamuxType type, YamuxFlags flags, uint id, byte[] data)
    {
        var bytes = new byte[YamuxHeader.Size + data.Length];
        new YamuxHeader(type, flags, id, (uint)data.Length).Write(bytes);
        data.CopyTo(bytes, YamuxHeader.Size);
        session.Receive(bytes, Start);
    }
}
