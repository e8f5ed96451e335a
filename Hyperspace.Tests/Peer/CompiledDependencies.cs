using Mono.Cecil;

namespace Hyperspace.Tests;

/// <summary>Reads the dependencies between namespaces from an assembly's signatures, attributes and method bodies.</summary>
internal static class CompiledDependencies
{
    public static HashSet<(string From, string To)> Read(string assemblyFile)
    {
        using var module = ModuleDefinition.ReadModule(assemblyFile);
        return [.. from type in module.GetTypes() from used in UsedBy(type).Distinct().SelectMany(TypesIn) select (NamespaceOf(type), NamespaceOf(used))];
    }

    private static IEnumerable<object?> UsedBy(TypeDefinition type)
    {
        IMemberDefinition[] members = [type, .. type.Fields, .. type.Properties, .. type.Methods];
        var bodies = type.Methods.Where(method => method.HasBody).Select(method => method.Body).ToList();
        return
        [
            type.BaseType,
            .. type.Interfaces.Select(implemented => implemented.InterfaceType),
            .. type.Fields.Select(field => field.FieldType),
            .. type.Methods.SelectMany(method => method.Parameters.Select(parameter => parameter.ParameterType).Append(method.ReturnType)),
            .. members.SelectMany(member => member.CustomAttributes).Select(attribute => attribute.AttributeType),
            .. members.OfType<IGenericParameterProvider>().SelectMany(m => m.GenericParameters).SelectMany(p => p.Constraints).Select(c => c.ConstraintType),
            .. bodies.SelectMany(body => body.Variables).Select(variable => variable.VariableType),
            .. bodies.SelectMany(body => body.ExceptionHandlers).Select(handler => handler.CatchType),
            .. bodies.SelectMany(body => body.Instructions).Select(instruction => instruction.Operand).OfType<MemberReference>(),
        ];
    }

    private static IEnumerable<TypeReference> TypesIn(object? reference) =>
        reference switch
        {
            GenericParameter => [],
            GenericInstanceType generic => [generic.ElementType, .. generic.GenericArguments.SelectMany(TypesIn)],
            TypeSpecification arrayOrReference => TypesIn(arrayOrReference.ElementType),
            TypeReference type => [type],
            GenericInstanceMethod generic => [.. TypesIn(generic.DeclaringType), .. generic.GenericArguments.SelectMany(TypesIn)],
            MemberReference member => TypesIn(member.DeclaringType),
            _ => [],
        };

    private static string NamespaceOf(TypeReference type) => type.DeclaringType is { } outer ? NamespaceOf(outer) : type.Namespace;
}
