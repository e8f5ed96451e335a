using System.Text.Json;

namespace Hyperspace.Tests.Interop;

/// <summary>Provides access to the checked-in build output of the Solidity contracts.</summary>
internal static class Contracts
{
    /// <summary>The folder of the escrow contract and the compiler.</summary>
    public static string Folder { get; } = Repository.PathOf("Hyperspace.Actors/Micropayments/solidity");

    /// <summary>The folder of the contracts that only tests deploy.</summary>
    public static string TestFolder { get; } = Repository.PathOf("Hyperspace.Tests/contracts");

    /// <summary>Returns the path of a contract's ABI and bytecode.</summary>
    public static string PathOf(string contract) => Path.Combine(contract == "PaymentEscrow" ? Folder : TestFolder, "compiled", contract + ".json");

    /// <summary>Returns a contract's creation bytecode. The caller appends the constructor arguments.</summary>
    public static byte[] BytecodeOf(string contract)
    {
        using var artefact = JsonDocument.Parse(File.ReadAllBytes(PathOf(contract)));
        return Convert.FromHexString(artefact.RootElement.GetProperty("bytecode").GetString()!.AsSpan(2));
    }
}
