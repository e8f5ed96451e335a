using System.Numerics;
using System.Numerics.Tensors;
using System.Runtime.InteropServices;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>The vectors of one item, with one byte per dimension. A cosine is accurate to about 0.002 at 384 dimensions.</summary>
internal readonly struct QuantizedVectors
{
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

    /// <summary>Quantizes vectors. Those with another width than the first are omitted.</summary>
    public static QuantizedVectors From(float[][] vectors) =>
        vectors is [{ Length: var width }, ..] ? new([.. vectors.Where(vector => vector.Length == width).SelectMany(Quantize)], width) : default;

    public byte[] ToBytes() => MemoryMarshal.AsBytes(_values.AsSpan()).ToArray();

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
