using System.Buffers;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Multistream;

/// <summary>
/// The output of one step of a multistream-select negotiation. It holds the bytes to send and, once a protocol has been agreed on, that protocol.
/// </summary>
internal readonly record struct NegotiationStep(ReadOnlyMemory<byte> Send, string? Selected);

/// <summary>One side of multistream-select 1.0, implemented as a state machine that turns received bytes into a <see cref="NegotiationStep"/>.</summary>
internal abstract class MultistreamNegotiation
{
    /// <summary>The token that opens a negotiation.</summary>
    public const string Header = "/multistream/1.0.0";

    /// <summary>The token that rejects a proposed protocol.</summary>
    protected const string NotAvailable = "na";

    private readonly MultistreamToken _token = new();

    /// <summary>The maximum number of bytes to pass to the next receive call.</summary>
    public int BytesNeeded => _token.BytesNeeded;

    /// <summary>Returns the bytes to send before anything is received.</summary>
    public abstract ReadOnlyMemory<byte> Start();

    /// <summary>Processes up to <see cref="BytesNeeded"/> bytes from the remote peer.</summary>
    /// <exception cref="MultistreamException">The remote peer violated the protocol or rejected every proposal.</exception>
    public NegotiationStep Receive(ReadOnlySpan<byte> bytes) => _token.Push(bytes) is { } token ? Receive(token) : default;

    /// <summary>Processes one token from the remote peer.</summary>
    protected abstract NegotiationStep Receive(string token);

    /// <summary>Encodes a sequence of tokens.</summary>
    protected static ReadOnlyMemory<byte> Encode(params ReadOnlySpan<string> tokens)
    {
        var writer = new ArrayBufferWriter<byte>(64);
        foreach (var token in tokens)
        {
            MultistreamToken.Write(writer, token);
        }

        return writer.WrittenMemory;
    }
}

/// <summary>The dialer side of multistream-select, which proposes protocols in order of preference.</summary>
internal sealed class MultistreamDialer(IReadOnlyList<string> protocols) : MultistreamNegotiation
{
    private bool _headerSeen;
    private int _proposed;

    /// <summary>Whether the remote peer has rejected every protocol.</summary>
    public bool IsRejected => _proposed == protocols.Count;

    public override ReadOnlyMemory<byte> Start() => Encode(Header, protocols[0]);

    protected override NegotiationStep Receive(string token)
    {
        if (!_headerSeen)
        {
            _headerSeen = token == Header;
            if (!_headerSeen)
            {
                throw new MultistreamException("The remote peer did not respond with the multistream-select 1.0 header.");
            }

            return default;
        }

        if (token == protocols[_proposed])
        {
            return new NegotiationStep(default, token);
        }

        if (token != NotAvailable)
        {
            throw new MultistreamException("Invalid multistream-select response: expected the proposed protocol or 'na'.");
        }

        if (++_proposed < protocols.Count)
        {
            return new NegotiationStep(Encode(protocols[_proposed]), null);
        }

        throw new MultistreamException($"The remote peer supports none of these protocols: {string.Join(", ", protocols)}.");
    }
}

/// <summary>The listener side of multistream-select, which accepts or rejects proposed protocols.</summary>
internal sealed class MultistreamListener(Func<string, bool> supports) : MultistreamNegotiation
{
    private bool _headerSeen;
    private int _proposals;

    public override ReadOnlyMemory<byte> Start() => default;

    protected override NegotiationStep Receive(string token)
    {
        if (!_headerSeen)
        {
            _headerSeen = token == Header;
            if (!_headerSeen)
            {
                throw new MultistreamException("The remote peer did not start with the multistream-select 1.0 header.");
            }

            return new NegotiationStep(Encode(Header), null);
        }

        if (supports(token))
        {
            return new NegotiationStep(Encode(token), token);
        }

        // `ls` also receives `na`. Peers learn the supported protocols through Identify.
        if (++_proposals < SwitchLimits.MaxMultistreamProposals)
        {
            return new NegotiationStep(Encode(NotAvailable), null);
        }

        throw new MultistreamException($"The remote peer proposed more than {SwitchLimits.MaxMultistreamProposals} protocols.");
    }
}

/// <summary>Runs a multistream-select negotiation over a byte channel.</summary>
internal static class MultistreamExchange
{
    /// <summary>
    /// Runs the negotiation to completion and returns the selected protocol. Does not read any data that follows the last negotiation message.
    /// </summary>
    /// <param name="channel">The channel to the remote peer.</param>
    /// <param name="negotiation">The local side of the negotiation. A negotiation that the caller canceled can be resumed.</param>
    /// <param name="timeout">The timeout for the negotiation.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="cancellationToken">Cancels the negotiation.</param>
    /// <param name="isStarted">Whether the local side's initial bytes have already been sent.</param>
    /// <exception cref="IOException">The remote peer violated the protocol, rejected every proposal, disconnected or timed out.</exception>
    public static async Task<string> NegotiateAsync(
        this IByteChannel channel,
        MultistreamNegotiation negotiation,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken,
        bool isStarted = false
    )
    {
        using var timer = new CancellationTokenSource(timeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellationToken);

        // The buffer is not pooled, because a read may still be pending after a write fails.
        var buffer = new byte[SwitchLimits.MaxMultistreamTokenBytes];
        try
        {
            var start = isStarted ? default : negotiation.Start();
            if (!start.IsEmpty)
            {
                await channel.WriteAsync(start, linked.Token).ConfigureAwait(false);
            }

            // Buffer output until no more input is immediately available, so that it is usually sent in one write.
            var toSend = new ArrayBufferWriter<byte>();
            while (true)
            {
                var reading = channel.ReadAsync(buffer.AsMemory(0, negotiation.BytesNeeded), linked.Token);
                if (!reading.IsCompleted && toSend.WrittenCount > 0)
                {
                    await channel.WriteAsync(toSend.WrittenMemory, linked.Token).ConfigureAwait(false);
                    toSend.ResetWrittenCount();
                }

                var read = await reading.ConfigureAwait(false);
                if (read == 0)
                {
                    throw new MultistreamException("The remote peer closed the connection or stream during multistream-select.");
                }

                var step = negotiation.Receive(buffer.AsSpan(0, read));
                toSend.Write(step.Send.Span);
                if (step.Selected is { } protocol)
                {
                    if (toSend.WrittenCount > 0)
                    {
                        await channel.WriteAsync(toSend.WrittenMemory, linked.Token).ConfigureAwait(false);
                    }

                    return protocol;
                }
            }
        }
        catch (OperationCanceledException) when (timer.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new MultistreamException($"Protocol negotiation timed out after {timeout.TotalSeconds} s.");
        }
    }
}
