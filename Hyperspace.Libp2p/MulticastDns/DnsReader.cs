using System.Buffers.Binary;
using System.Text;

namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>
/// Parses DNS messages (RFC 1035). Compression pointers must point backward, so parsing a name always terminates. A name may be at most 255 bytes long. A
/// message may have at most <see cref="MaxLength"/> bytes and <see cref="MaxEntries"/> entries.
/// </summary>
internal ref struct DnsReader
{
    /// <summary>The maximum message size, in bytes (RFC 6762 section 17).</summary>
    public const int MaxLength = 9000;

    /// <summary>The maximum total number of questions and records in a message.</summary>
    public const int MaxEntries = 256;

    /// <summary>The maximum length of a label in a name, in bytes.</summary>
    public const int MaxLabelLength = 63;

    private const int MaxNameLength = 255;

    private readonly ReadOnlySpan<byte> _message;
    private int _position;

    private DnsReader(ReadOnlySpan<byte> message) => _message = message;

    /// <summary>Parses a message, skipping records other than PTR and TXT.</summary>
    /// <exception cref="DnsException">The bytes are not a valid DNS message or exceed a limit.</exception>
    public static DnsMessage Read(ReadOnlySpan<byte> message)
    {
        if (message.Length > MaxLength)
        {
            throw new DnsException($"The DNS message exceeds the maximum of {MaxLength} bytes.");
        }

        var reader = new DnsReader(message);
        _ = reader.Read16();
        var isResponse = (reader.Read16() & 0x8000) != 0;
        var questions = reader.Read16();
        var answers = reader.Read16();
        var authorities = reader.Read16();
        var additionals = reader.Read16();
        if (questions + answers + authorities + additionals > MaxEntries)
        {
            throw new DnsException($"The DNS message exceeds the maximum of {MaxEntries} entries.");
        }

        var parsedQuestions = new List<DnsQuestion>();
        for (var i = 0; i < questions; i++)
        {
            parsedQuestions.Add(new DnsQuestion(reader.ReadName(), (DnsType)reader.Read16()));
            _ = reader.Read16();
        }

        var parsedAnswers = reader.ReadRecords(answers);
        _ = reader.ReadRecords(authorities);
        return new DnsMessage(isResponse, parsedQuestions, parsedAnswers, reader.ReadRecords(additionals));
    }

    private List<DnsRecord> ReadRecords(int count)
    {
        var records = new List<DnsRecord>();
        for (var i = 0; i < count; i++)
        {
            var name = ReadName();
            var type = (DnsType)Read16();
            _ = Read16();
            var ttl = ((uint)Read16() << 16) | Read16();
            var end = Read16() + _position;
            if (end > _message.Length)
            {
                throw new DnsException("The DNS record is truncated.");
            }

            switch (type)
            {
                case DnsType.Pointer:
                    records.Add(DnsRecord.Pointer(name, ttl, ReadName()));
                    break;
                case DnsType.Text:
                    records.Add(DnsRecord.Text(name, ttl, ReadTexts(end)));
                    break;
                default:
                    _position = end;
                    break;
            }

            if (_position != end)
            {
                throw new DnsException("The DNS record's data does not match its declared length.");
            }
        }

        return records;
    }

    private List<string> ReadTexts(int end)
    {
        var texts = new List<string>();
        while (_position < end)
        {
            var length = ReadByte();
            if (_position + length > end)
            {
                throw new DnsException("A string in the DNS TXT record is truncated.");
            }

            texts.Add(Encoding.UTF8.GetString(_message.Slice(_position, length)));
            _position += length;
        }

        return texts;
    }

    private string ReadName()
    {
        var name = new StringBuilder();
        var total = 0;
        var at = _position;
        var earliest = _position;
        int? after = null;
        while (true)
        {
            var length = ByteAt(at++);
            if (length == 0)
            {
                _position = after ?? at;
                return name.ToString();
            }

            if (length >= 0xc0)
            {
                var target = ((length & 0x3f) << 8) | ByteAt(at++);
                after ??= at;

                // The target must precede every part of this name read so far, which rules out loops.
                at = target < earliest ? earliest = target : throw new DnsException("Invalid DNS name: a compression pointer must point backward.");
                continue;
            }

            total += length + 1;
            if (length > MaxLabelLength || total > MaxNameLength || at + length > _message.Length)
            {
                throw new DnsException("The DNS name is too long, is truncated, or has an unsupported label type.");
            }

            name.Append(name.Length == 0 ? "" : ".").Append(Encoding.UTF8.GetString(_message.Slice(at, length)));
            at += length;
        }
    }

    private readonly byte ByteAt(int position)
    {
        if (position < _message.Length)
        {
            return _message[position];
        }

        throw new DnsException("The DNS message is truncated.");
    }

    private byte ReadByte() => ByteAt(_position++);

    private ushort Read16()
    {
        if (_position + 2 > _message.Length)
        {
            throw new DnsException("The DNS message is truncated.");
        }

        var value = BinaryPrimitives.ReadUInt16BigEndian(_message[_position..]);
        _position += 2;
        return value;
    }
}
