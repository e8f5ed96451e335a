namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Reads the fields of a protobuf message without allocating. Fields of protobuf's obsolete group type are rejected, because proto3 does not use that type.
/// </summary>
internal ref struct WireReader(ReadOnlySpan<byte> source)
{
    public const int VarintType = 0;
    public const int LengthDelimited = 2;

    private readonly ReadOnlySpan<byte> _source = source;
    private int _position;

    /// <summary>Whether the bytes are not a valid protobuf message. If true, discard all fields read so far.</summary>
    public bool IsMalformed { get; private set; }

    /// <summary>Whether every varint read so far was minimally encoded, as a standard encoder would write it.</summary>
    public bool IsMinimal { get; private set; } = true;

    /// <summary>The offset of the most recent length-delimited value.</summary>
    public int ValueStart { get; private set; }

    /// <summary>The offset of the most recent field's tag.</summary>
    public int FieldStart { get; private set; }

    /// <summary>Reads the next field. Returns false at the end of the message or if the bytes are malformed.</summary>
    public bool TryReadField(out int field, out int type, out ulong value, out ReadOnlySpan<byte> bytes)
    {
        bytes = default;
        field = 0;
        type = 0;
        value = 0;
        if (IsMalformed || _position == _source.Length)
        {
            return false;
        }

        FieldStart = _position;
        if (!TryReadVarint(out var tag) || tag >> 3 is 0 or > 0x1fffffff)
        {
            return Fail();
        }

        field = (int)(tag >> 3);
        type = (int)(tag & 7);
        switch (type)
        {
            case VarintType:
                return TryReadVarint(out value) || Fail();
            case LengthDelimited when TryReadVarint(out var length) && length <= (ulong)(_source.Length - _position):
                ValueStart = _position;
                bytes = _source.Slice(_position, (int)length);
                _position += (int)length;
                return true;
            case 1:
                return Skip(8);
            case 5:
                return Skip(4);
            default:
                return Fail();
        }
    }

    private bool Skip(int count)
    {
        if (_source.Length - _position < count)
        {
            return Fail();
        }

        _position += count;
        return true;
    }

    private bool TryReadVarint(out ulong value)
    {
        value = 0;
        for (var shift = 0; shift < 70 && _position < _source.Length; shift += 7)
        {
            var b = _source[_position++];
            value |= (ulong)(b & 0x7f) << shift;
            if (b < 0x80)
            {
                IsMinimal &= b != 0 || shift == 0;
                return true;
            }
        }

        return false;
    }

    private bool Fail()
    {
        IsMalformed = true;
        return false;
    }
}
