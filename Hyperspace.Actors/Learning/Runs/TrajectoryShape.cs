using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Computes a run's shape: a hash of its steps that ignores their results.</summary>
internal static class TrajectoryShape
{
    /// <summary>
    /// Returns a lowercase hex hash that is equal for runs that took the same steps with the same inputs. A truncated run gets a unique hash, because its steps
    /// are incomplete.
    /// </summary>
    public static string Compute(Trajectory run)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Span<byte> length = stackalloc byte[sizeof(int)];
        foreach (var part in run.Steps.SelectMany(step => (string[])[step.Kind, step.Name, step.Input]))
        {
            var bytes = Encoding.UTF8.GetBytes(part);
            BinaryPrimitives.WriteInt32BigEndian(length, bytes.Length);
            hash.AppendData(length);
            hash.AppendData(bytes);
        }

        hash.AppendData(run.BodyHash.Span);
        return Convert.ToHexStringLower(hash.GetHashAndReset(), 0, 8);
    }
}
