using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Says why a healthy instance may fail its visitors. Each text continues a sentence that begins with the unit's name.</summary>
public sealed class InstanceWarnings(RegistrySnapshot snapshot)
{
    // The addresses of the ingresses, by the endpoint that they cannot reach.
    private readonly ILookup<string, string> _blocked = snapshot.Machines.Values
        .SelectMany(machine => machine.Ingress?.Report?.Unreachable ?? [], (machine, endpoint) => (machine.PublicIp, Endpoint: endpoint))
        .ToLookup(pair => pair.Endpoint, pair => pair.PublicIp);

    public string? FindUnreachable(PublishedState state)
    {
        if (state.Endpoint is not { } endpoint || !_blocked.Contains(endpoint) || !snapshot.Machines.ContainsKey(state.MachineId))
        {
            return null;
        }

        string ingresses = string.Join(", ", _blocked[endpoint].Distinct());
        return $"cannot be reached at {endpoint} by the ingress on {ingresses}: open that port between the machines";
    }

    public IEnumerable<string> Of(string unit) =>
        snapshot.StatesOf(unit).SelectMany(state => (string?[])[FindUnreachable(state), state.CheckWarning]).OfType<string>().Distinct();
}
