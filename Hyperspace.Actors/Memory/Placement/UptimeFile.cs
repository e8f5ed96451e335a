using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Memory.Placement.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>What this peer has seen of the holders, in the data directory, so that a restart does not put them on probation again.</summary>
/// <param name="dataDirectory">The data directory.</param>
internal sealed class UptimeFile(string dataDirectory)
{
    /// <summary>The file's name.</summary>
    public const string FileName = "memory-holders";

    /// <summary>Where it is.</summary>
    public string Path { get; } = System.IO.Path.Combine(dataDirectory, FileName);

    /// <summary>Reads it; nothing was seen when there is no file.</summary>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public Uptimes Load()
    {
        if (!File.Exists(Path))
        {
            return Uptimes.Empty;
        }

        try
        {
            return Read(File.ReadAllBytes(Path));
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException or ArgumentException)
        {
            throw new InvalidDataException($"{Path} is damaged. Without it, holders of vnodes prove themselves again within a day.", e);
        }
    }

    /// <summary>Replaces it.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    public void Save(Uptimes uptimes) => PrivateFiles.Write(Path, Write(uptimes));

    /// <summary>The content of the file.</summary>
    public static byte[] Write(Uptimes uptimes) =>
        new ObservedUptimes
        {
            UntilMs = uptimes.Until?.ToUnixTimeMilliseconds() ?? 0,
            Peers =
            {
                uptimes
                    .Peers.OrderBy(peer => peer.Key)
                    .Select(peer => new ObservedUptime
                    {
                        Peer = ByteString.CopyFrom(peer.Key.Bytes.Span),
                        WatchedS = (uint)peer.Value.Watched.TotalSeconds,
                        PresentS = (uint)peer.Value.Present.TotalSeconds,
                    }),
            },
        }.ToByteArray();

    /// <summary>What a file says.</summary>
    public static Uptimes Read(ReadOnlySpan<byte> content)
    {
        var read = ObservedUptimes.Parser.ParseFrom(content);
        return new Uptimes(
            read.Peers.ToImmutableDictionary(
                peer => PeerId.FromBytes(peer.Peer.Span),
                peer => new Uptime(TimeSpan.FromSeconds(peer.WatchedS), TimeSpan.FromSeconds(peer.PresentS))
            ),
            read.UntilMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(read.UntilMs)
        );
    }
}
