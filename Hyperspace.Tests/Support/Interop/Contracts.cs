using System.Text.Json;

namespace Hyperspace.Tests.Interop;

/// <summary>Provides access to the checked-in build output of the Solidity contracts.</summary>
internal static class Contracts
{
    /// <summary>The path of the contracts folder in the source tree.</summary>
    public static string Folder { get; } = Repository.PathOf("Hyperspace.Actors/Micropayments/solidity");

    /// <summary>Returns a contract's creation bytecode. The caller appends the constructor arguments.</summary>
    public static byte[] BytecodeOf(string contract)
    {
        using var artefact = JsonDocument.Parse(File.ReadAllBytes(Path.Combine(Folder, "compiled", contract + ".json")));
        return Convert.FromHexString(artefact.RootElement.GetProperty("bytecode").GetString()!.AsSpan(2));
    }
}
