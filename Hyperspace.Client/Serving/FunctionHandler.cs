using System.ComponentModel;
using System.Reflection;
using System.Text.Json;
using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Client.Serving;

/// <summary>Runs a delegate as a tool or a worker, with a scope of services for each assignment.</summary>
internal sealed class FunctionHandler
{
    private readonly IServiceProvider? _services;
    private readonly AIFunction _function;

    // The parameter that receives the whole input, or null if parameters are bound by name.
    private readonly ParameterInfo? _input;
    private readonly bool _acceptsNull;
    private readonly List<NamedInput> _namedInputs;

    private FunctionHandler(Delegate function, bool isWorker, IServiceProvider? services)
    {
        _services = services;
        var parameters = function.Method.GetParameters();
        if (parameters.FirstOrDefault(p => p.ParameterType == (isWorker ? typeof(AssignedCall) : typeof(TaskContext))) is { } misplaced)
        {
            throw new ArgumentException($"Cannot supply '{misplaced.Name}'. A worker takes a TaskContext, and a tool an AssignedCall.", nameof(function));
        }

        var inputs = parameters.Where(p => p.ParameterType != typeof(CancellationToken) && FindBinder(p) is null).ToList();
        if (isWorker && inputs.Count > 1)
        {
            var names = string.Join(", ", inputs.Select(p => p.Name));
            throw new ArgumentException($"A worker has one input, but the handler has: {names}. Use a record, or register the service.", nameof(function));
        }

        _input = inputs is [var only] && (isWorker || FunctionJson.IsRecord(only.ParameterType)) ? only : null;
        _acceptsNull = _input is not null && new NullabilityInfoContext().Create(_input).WriteState == NullabilityState.Nullable;
        var options = new AIFunctionFactoryOptions
        {
            SerializerOptions = FunctionJson.Options,
            JsonSchemaCreateOptions = FunctionJson.SchemaOptions,
            ExcludeResultSchema = true,
            MarshalResult = (result, _, _) => new(result),
            ConfigureParameterBinding = p => FindBinder(p) is { } bind ? new() { ExcludeFromSchema = true, BindParameter = (_, call) => bind(call) } : default,
        };
        _function = AIFunctionFactory.Create(function, options);
        _namedInputs = ListNamedInputs(inputs, _function.JsonSchema);
    }

    /// <summary>Returns a tool, whose schema describes the function's inputs.</summary>
    public static OfferedService ForTool(Delegate function, ToolServe terms, IServiceProvider? services)
    {
        var handler = new FunctionHandler(function, isWorker: false, services);
        var optional = handler._namedInputs.Where(named => named.IsNullable).Select(named => named.Name);
        var schema = handler._input is { } input ? FunctionJson.CreateSchema(input.ParameterType) : FunctionJson.Close(handler._function.JsonSchema, optional);
        return new(terms.Name, terms with { InputSchema = schema }, handler.RunAsync);
    }

    public static OfferedService ForTasks(Delegate handler, RecursiveServe terms, IServiceProvider? services) =>
        new(terms.TaskType, terms, new FunctionHandler(handler, isWorker: true, services).RunAsync);

    private static List<NamedInput> ListNamedInputs(List<ParameterInfo> inputs, JsonElement schema)
    {
        var nullability = new NullabilityInfoContext();
        return
        [
            .. inputs
                .Where(p => schema.GetProperty("properties").TryGetProperty(p.Name!, out _))
                .Select(p => new NamedInput(p.Name!, p.ParameterType, nullability.Create(p).WriteState == NullabilityState.Nullable, HasDefault(p))),
        ];
    }

    private static bool HasDefault(ParameterInfo parameter) => parameter.HasDefaultValue || parameter.IsDefined(typeof(DefaultValueAttribute));

    private static AssignedWork GetAssignment(AIFunctionArguments call) => (AssignedWork)call.Context![typeof(AssignedWork)]!;

    private static object? ReadInput(AssignedWork work, Type type, bool isNullable) =>
        work.Task switch
        {
            null => FunctionJson.ReadInput(work.Call!.Params, type),
            { Assignment.Parts: [{ Content.ValueKind: JsonValueKind.Null } part] } => isNullable ? null : FunctionJson.ReadInput(part.Content, type),
            var task when type == typeof(string) => task.Assignment.Task,
            { Files: [var file] } when type == typeof(StoredFile) => file,
            var task => FunctionJson.ReadInput(task.Assignment.Data ?? ApiJson.From(task.Assignment.Task), type),
        };

    private Func<AIFunctionArguments, object?>? FindBinder(ParameterInfo parameter) =>
        parameter.ParameterType switch
        {
            var type when parameter.Position == _input?.Position => call => ReadInput(GetAssignment(call), type, _acceptsNull),
            var type when type == typeof(TaskContext) => call => GetAssignment(call).Task,
            var type when type == typeof(AssignedTask) => call => GetAssignment(call).Task?.Assignment,
            var type when type == typeof(AssignedCall) => call => GetAssignment(call).Call,
            var type when parameter.GetCustomAttribute<FromKeyedServicesAttribute>() is { } keyed => call =>
                call.Services!.GetRequiredKeyedService(type, keyed.Key),
            var type when IsService(type) => call => call.Services!.GetRequiredService(type),
            _ => null,
        };

    // A container claims every IEnumerable<T>.
    private bool IsService(Type type) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == typeof(IEnumerable<>)
            ? IsService(type.GenericTypeArguments[0])
            : _services?.GetService<IServiceProviderIsService>()?.IsService(type) == true;

    // The peer checks a call against the latest registration, which can be another version's.
    private Dictionary<string, object?> ReadArguments(JsonElement parameters)
    {
        Dictionary<string, object?> arguments = [];
        foreach (var (name, type, isNullable, hasDefault) in _namedInputs)
        {
            if (parameters.TryGetProperty(name, out var value) || !hasDefault)
            {
                var isAbsent = value.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null;
                arguments[name] = isNullable && isAbsent ? null : FunctionJson.ReadInput(value, type, $"$.{name}");
            }
        }

        return arguments;
    }

    private async Task<HandlerOutput> RunAsync(AssignedWork work, CancellationToken cancellationToken)
    {
        if (_services?.CreateAsyncScope() is not { } scope)
        {
            return await InvokeAsync(work, services: null, cancellationToken).ConfigureAwait(false);
        }

        await using var disposal = scope.ConfigureAwait(false);
        return await InvokeAsync(work, scope.ServiceProvider, cancellationToken).ConfigureAwait(false);
    }

    private async Task<HandlerOutput> InvokeAsync(AssignedWork work, IServiceProvider? services, CancellationToken cancellationToken)
    {
        var call = new AIFunctionArguments(work.Call is null ? null : ReadArguments(work.Call.Params))
        {
            Services = services,
            Context = new Dictionary<object, object?> { [typeof(AssignedWork)] = work },
        };
        var result = await _function.InvokeAsync(call, cancellationToken).ConfigureAwait(false);

        // A lazy sequence still needs the scope's services.
        return new(result is null or byte[] or ResultFile or IEnumerable<ResultFile> ? result : ApiJson.From(result));
    }

    private sealed record NamedInput(string Name, Type Type, bool IsNullable, bool HasDefault);
}
