namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Carries a fault through the retries of a model request. The message omits the provider's reason, which can quote the prompt.</summary>
internal sealed class ProviderException(ProviderFault fault) : Exception(fault.Summary)
{
    public ProviderFault Fault => fault;
}
