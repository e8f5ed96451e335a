using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Rejects a request to the model API while it is being translated. The endpoint returns the error to the client.</summary>
internal sealed class ModelRequestException(ModelError error) : Exception(error.Message)
{
    public ModelError Error => error;

    /// <summary>Returns the exception for a request that is invalid.</summary>
    public static ModelRequestException Invalid(string message) => new(ModelError.Invalid(message));
}
