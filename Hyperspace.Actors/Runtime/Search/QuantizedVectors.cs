using System.Numerics;
using System.Numerics.Tensors;
using System.Runtime.InteropServices;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>The vectors of one item, with one byte per dimension. A cosine is accurate to about 0.002 at 384 dimensions.</summary>
internal readonly struct QuantizedVectors
{
    private const int MaxNibble = 7;

    private readonly sbyte[] _values;
    private readonly float[] _inverseNorms;

    /// <summary>Wraps the values of consecutive vectors, each from -127 to 127.</summary>
    public QuantizedVectors(sbyte[] values, int width)
    {
        _values = values;
        Width = width;
        _inverseNorms = new float[values.Length / width];
        for (var i = 0; i < _inverseNorms.Length; i++)
        {
            var vector = values.AsSpan(i * width, width);
            _inverseNorms[i] = 1 / MathF.Sqrt(Math.Max(1, Dot(vector, vector)));
        }
    }

    /// <summary>The number of dimensions, or 0 if there is no vector.</summary>
    public int Width { get; }

    /// <summary>The number of vectors.</summary>
    public int Count => _inverseNorms?.Length ?? 0;

    /// <summary>Quantizes vectors. Those with another width than the first are omitted.</summary>
    public static QuantizedVectors From(float[][] vectors) =>
        vectors is [{ Length: var width }, ..] ? new([.. vectors.Where(vector => vector.Length == width).SelectMany(Quantize)], width) : default;

    /// <summary>Reads the result of <see cref="ToNibbles"/>. Returns null unless the bytes hold a whole number of vectors, and at least one.</summary>
    public static QuantizedVectors? FromNibbles(ReadOnlySpan<byte> bytes, uint width)
    {
        var count = width is 0 or > TextEmbedder.MaxDimensions ? 0 : 2 * bytes.Length / (int)width;
        var values = new sbyte[count * width];
        if (count == 0 || (values.Length + 1) / 2 != bytes.Length)
        {
            return null;
        }

        for (var i = 0; i < values.Length; i++)
        {
            values[i] = (sbyte)((sbyte)(bytes[i / 2] << (i % 2 * 4)) >> 4);
        }

        return new(values, (int)width);
    }

    public byte[] ToBytes() => MemoryMarshal.AsBytes(_values.AsSpan()).ToArray();

    /// <summary>Returns the values with four bits each, the high bits first. A cosine is then accurate to about 0.01 at 384 dimensions.</summary>
    public byte[] ToNibbles()
    {
        var bytes = new byte[(_values.Length + 1) / 2];
        var i = 0;
        foreach (var vector in _values.Chunk(Width))
        {
            var scale = (float)MaxNibble / Math.Max(1, vector.Max(value => Math.Abs((int)value)));
            foreach (var value in vector)
            {
                bytes[i / 2] |= (byte)(((int)MathF.Round(value * scale) & 0xF) << (i % 2 == 0 ? 4 : 0));
                i++;
            }
        }

        return bytes;
    }

    /// <summary>Returns the first dimensions of the first vector.</summary>
    public QuantizedVectors Truncate(int width) => new(_values[..Math.Min(width, Width)], Math.Min(width, Width));

    /// <summary>Returns the highest cosine between these vectors and a single vector, from 0 to 1.</summary>
    public double GetBestCosine(QuantizedVectors query)
    {
        var best = 0f;
        for (var i = 0; Width == query.Width && i < _inverseNorms.Length; i++)
        {
            best = Math.Max(best, _inverseNorms[i] * Dot(_values.AsSpan(i * Width, Width), query._values));
        }

        return Math.Min(1, best * query._inverseNorms[0]);
    }

    private static sbyte[] Quantize(float[] vector)
    {
        var scale = sbyte.MaxValue / Math.Abs(TensorPrimitives.MaxMagnitude(vector));
        return Array.ConvertAll(vector, value => (sbyte)MathF.Round(value * scale));
    }

    private static int Dot(ReadOnlySpan<sbyte> a, ReadOnlySpan<sbyte> b)
    {
        var left = MemoryMarshal.Cast<sbyte, Vector<short>>(a);
        var right = MemoryMarshal.Cast<sbyte, Vector<short>>(b);
        var sums = Vector<int>.Zero;
        for (var i = 0; i < left.Length; i++)
        {
            // Shifts extract the odd and the even values. The sum of two products still fits 16 bits.
            var pairs = Vector.AsVectorInt32(((left[i] >> 8) * (right[i] >> 8)) + ((left[i] << 8 >> 8) * (right[i] << 8 >> 8)));
            sums += (pairs >> 16) + (pairs << 16 >> 16);
        }

        var sum = Vector.Sum(sums);
        for (var i = left.Length * Vector<sbyte>.Count; i < a.Length; i++)
        {
            sum += a[i] * b[i];
        }

        return sum;
    }
}
