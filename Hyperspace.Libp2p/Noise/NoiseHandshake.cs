using System.Text;
using Google.Protobuf;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Noise.Wire;
using NSec.Cryptography;

namespace Hyperspace.Libp2p.Noise;

/// <summary>The result of a completed Noise handshake.</summary>
/// <param name="RemotePeer">The authenticated id of the remote peer.</param>
/// <param name="Send">The cipher for outbound frames.</param>
/// <param name="Receive">The cipher for inbound frames.</param>
/// <param name="Muxer">The stream muxer selected by early negotiation, or null if it must be negotiated separately.</param>
internal sealed record NoiseSession(PeerId RemotePeer, CipherState Send, CipherState Receive, string? Muxer)
{
    /// <summary>Whether the remote peer accepts stream data that arrives together with the protocol proposal.</summary>
    public bool AcceptsEarlyData { get; init; }

    /// <summary>Whether the remote peer can continue the connection on other relay circuits.</summary>
    public bool OffersChain { get; init; }
}

/// <summary>
/// The libp2p Noise handshake (libp2p/specs noise), implemented as a state machine that processes one complete message at a time. It uses the Noise XX pattern.
/// Each side signs its static Noise key with its identity key, and sends the signature together with the public identity key. Each side also lists its muxers,
/// so that one can be selected during the handshake.
/// </summary>
internal sealed class NoiseHandshake : IDisposable
{
    /// <summary>The protocol id used in multistream-select.</summary>
    public const string Protocol = "/noise";

    private static readonly byte[] SignatureDomain = Encoding.ASCII.GetBytes("noise-libp2p-static-key:");
    private readonly NoiseXx _noise;
    private readonly bool _initiator;
    private readonly PeerId? _expected;
    private readonly IReadOnlyList<string> _muxers;
    private readonly byte[] _payload;
    private PeerId? _remote;
    private string? _muxer;
    private NoiseExtensions _extensions = new();

    /// <param name="initiator">True on the dialing side.</param>
    /// <param name="identity">This peer's identity key pair.</param>
    /// <param name="muxers">The muxers to offer for early negotiation, in order of preference. May be empty.</param>
    /// <param name="expected">The expected id of the remote peer, or null if unknown.</param>
    /// <param name="offersChain">Whether this peer can continue the connection on other relay circuits.</param>
    public NoiseHandshake(bool initiator, KeyPair identity, IReadOnlyList<string> muxers, PeerId? expected, bool offersChain = false)
    {
        _initiator = initiator;
        _expected = expected;
        _muxers = muxers;
        var staticKey = NoiseXx.NewKey();
        var payload = new NoiseHandshakePayload
        {
            IdentityKey = ByteString.CopyFrom(identity.PublicKey.ToProtobuf()),
            IdentitySig = ByteString.CopyFrom(identity.Sign([.. SignatureDomain, .. staticKey.PublicKey.Export(KeyBlobFormat.RawPublicKey)])),
        };
        if (muxers.Count > 0)
        {
            payload.Extensions = new NoiseExtensions
            {
                StreamMuxers = { muxers },
                EarlyData = true,
                CircuitChain = offersChain,
            };
        }

        _payload = payload.ToByteArray();
        _noise = new NoiseXx(initiator, staticKey, NoiseXx.NewKey(), []);
    }

    /// <summary>Whether all three handshake messages have been processed.</summary>
    public bool IsComplete => _noise.IsComplete;

    /// <summary>Returns the next message to send, without its length prefix, or null if it is the remote peer's turn.</summary>
    public byte[]? NextMessage()
    {
        if (!_noise.IsOurTurn)
        {
            return null;
        }

        // The first message is not encrypted, so it has no payload.
        return _initiator && _remote is null ? _noise.Write([]) : _noise.Write(_payload);
    }

    /// <summary>Processes the remote peer's next message.</summary>
    /// <exception cref="NoiseException">The message is corrupt or forged, or the remote peer's id does not match the expected id.</exception>
    public void Receive(ReadOnlySpan<byte> message)
    {
        var payload = _noise.Read(message);
        if (_noise.RemoteStatic is { } remoteStatic)
        {
            Verify(payload, remoteStatic);
        }
    }

    /// <summary>
    /// Returns the result of the handshake: the remote peer's id, the ciphers and the selected muxer. Call this after the handshake is complete.
    /// </summary>
    public NoiseSession Finish()
    {
        var (send, receive) = _noise.Split();
        return new NoiseSession(_remote!, send, receive, _muxer) { AcceptsEarlyData = _extensions.EarlyData, OffersChain = _extensions.CircuitChain };
    }

    public void Dispose() => _noise.Dispose();

    private void Verify(byte[] bytes, byte[] remoteStatic)
    {
        NoiseHandshakePayload payload;
        PeerId? signer;
        try
        {
            payload = NoiseHandshakePayload.Parser.ParseFrom(bytes);
            signer = IdentityKey.Verify(payload.IdentityKey.Span, [.. SignatureDomain, .. remoteStatic], payload.IdentitySig.Span);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException)
        {
            throw new NoiseException($"Invalid Noise handshake payload: {e.Message}", e);
        }

        _remote = signer ?? throw new NoiseException("Noise handshake failed: the remote peer's signature of its static key is invalid.");
        if (_expected is not null && _expected != _remote)
        {
            throw new NoiseException($"Peer id mismatch: expected {_expected}, but the remote peer is {_remote}.") { ActualPeer = _remote };
        }

        _extensions = payload.Extensions ?? _extensions;
        var remoteMuxers = _extensions.StreamMuxers;
        _muxer = _initiator ? _muxers.FirstOrDefault(remoteMuxers.Contains) : remoteMuxers.FirstOrDefault(_muxers.Contains);
    }
}
