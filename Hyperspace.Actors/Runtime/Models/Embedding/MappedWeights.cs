using System.Globalization;
using System.Text;
using Google.Protobuf;

namespace Hyperspace.Actors.Runtime.Models.Embedding;

/// <summary>
/// Reads an ONNX model without its large tensors, which become "external data" at their positions in the same file. ONNX Runtime maps external data instead of
/// copying it, so unused vocabulary is never loaded, and the system can share and reclaim the rest.
/// </summary>
internal static class MappedWeights
{
    // Shape inference needs the values of small tensors.
    private const int MinMappedBytes = 64 * 1024;

    // Field numbers of onnx.proto.
    private const int ModelGraph = 7;
    private const int GraphInitializer = 5;
    private const int TensorRawData = 9;
    private const int TensorExternalData = 13;
    private const int TensorDataLocation = 14;
    private const int EntryKey = 1;
    private const int EntryValue = 2;
    private const int ExternalLocation = 1;

    /// <summary>Returns a serialized model whose external data is relative to the file's folder.</summary>
    /// <exception cref="IOException">The file cannot be read, or is not a protobuf message.</exception>
    public static byte[] ReadModel(string path)
    {
        using var file = new BinaryReader(File.OpenRead(path));
        try
        {
            return Rewrite(file, file.BaseStream.Length, [ModelGraph, GraphInitializer, TensorRawData], Path.GetFileName(path));
        }
        catch (FormatException e)
        {
            throw new IOException("the file is not an ONNX model", e);
        }
    }

    /// <summary>Copies the message that ends at <paramref name="end"/>, and replaces the large values that a path of field numbers leads to.</summary>
    private static byte[] Rewrite(BinaryReader file, long end, ReadOnlySpan<int> path, string fileName)
    {
        var message = new List<byte>();
        byte[] reference = [];
        while (file.BaseStream.Position < end)
        {
            var start = file.BaseStream.Position;
            var tag = (uint)file.Read7BitEncodedInt();
            var length = ReadLength(file, tag);
            var offset = file.BaseStream.Position;
            if (length < 0 || length > end - offset)
            {
                throw new FormatException("A field exceeds its message.");
            }

            if (WireFormat.GetTagFieldNumber(tag) != path[0] || length < MinMappedBytes)
            {
                file.BaseStream.Position = start;
                message.AddRange(file.ReadBytes((int)(offset + length - start)));
            }
            else if (path.Length > 1)
            {
                message.AddRange(Encode(path[0], Rewrite(file, offset + length, path[1..], fileName)));
            }
            else
            {
                reference = EncodeReference(fileName, offset, length);
                file.BaseStream.Position += length;
            }
        }

        // The reference comes last, so that it overrides a tensor's own location field.
        return [.. message, .. reference];
    }

    /// <summary>Returns the length of the field's unread part.</summary>
    private static int ReadLength(BinaryReader file, uint tag)
    {
        switch (WireFormat.GetTagWireType(tag))
        {
            case WireFormat.WireType.LengthDelimited:
                return file.Read7BitEncodedInt();
            case WireFormat.WireType.Fixed32:
                return sizeof(int);
            case WireFormat.WireType.Fixed64:
                return sizeof(long);
            case WireFormat.WireType.Varint:
                file.Read7BitEncodedInt64();
                return 0;
            default:
                throw new FormatException("A field has an unknown wire type.");
        }
    }

    private static byte[] EncodeReference(string fileName, long offset, int length) =>
        [
            .. EncodeEntry("location", fileName),
            .. EncodeEntry("offset", offset.ToString(CultureInfo.InvariantCulture)),
            .. EncodeEntry("length", length.ToString(CultureInfo.InvariantCulture)),
            (byte)WireFormat.MakeTag(TensorDataLocation, WireFormat.WireType.Varint),
            ExternalLocation,
        ];

    private static byte[] EncodeEntry(string key, string value) =>
        Encode(TensorExternalData, [.. Encode(EntryKey, Encoding.UTF8.GetBytes(key)), .. Encode(EntryValue, Encoding.UTF8.GetBytes(value))]);

    private static byte[] Encode(int field, byte[] value)
    {
        var bytes = new byte[CodedOutputStream.ComputeTagSize(field) + CodedOutputStream.ComputeLengthSize(value.Length) + value.Length];
        using var output = new CodedOutputStream(bytes);
        output.WriteTag(field, WireFormat.WireType.LengthDelimited);
        output.WriteBytes(UnsafeByteOperations.UnsafeWrap(value));
        return bytes;
    }
}
