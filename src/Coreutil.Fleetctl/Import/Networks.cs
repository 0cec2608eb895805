namespace Coreutil.Fleetctl.Import;

/// <summary>Translates the networks of a project, and the names and ports of its services.</summary>
internal sealed class Networks(ComposeValue project, ImportPlan plan)
{
    private const string Local = "127.0.0.1";

    /// <summary>The further names that <c>links</c> gives to each service.</summary>
    private readonly ILookup<string, string> _linked = project["services"].Entries
        .SelectMany(service => service["links"].Texts)
        .Select(link => link.Split(':'))
        .ToLookup(link => link[0], link => link[^1]);

    public void AddTo(ContainerText unit, ComposeValue service)
    {
        var mode = service["network_mode"];
        if (mode.Text is "host" or "none")
        {
            unit.Add(mode, "Network", mode.Text);
        }
        else if (mode.Text is not (null or "bridge" or "default"))
        {
            plan.Refuse(mode, "fleet has only the modes host, none and bridge: use 'networks'");
        }

        var networks = service["networks"].Entries;
        Array.ForEach(networks, network => unit.Add(network, "Network", NameOf(network)));
        if (networks.Length == 0 && service["links"].IsSet)
        {
            plan.Refuse(service["links"], "containers have names only on a named network: remove 'network_mode'");
        }

        var aliases = networks.SelectMany(network => network["aliases"].Texts.Concat(_linked[service.Name]));
        foreach (string alias in aliases.Except([service.Name]))
        {
            unit.Add(service["networks"], "NetworkAlias", alias);
        }

        if (service["container_name"].Text is { } name && name != service.Name)
        {
            unit.Add(service["container_name"], "ContainerName", name);
        }

        foreach (var port in service["ports"].Items)
        {
            unit.Add(port, "PublishPort", FormatPort(port));
            if (port["host_ip"].Text is null or "")
            {
                plan.Note(port, $"it names no address, so only its machine reaches it: 0.0.0.0 in place of {Local} opens it to everybody");
            }
        }

        Array.ForEach(service["extra_hosts"].Items, host => unit.Add(host, "AddHost", host.RequiredText.Replace('=', ':')));
    }

    private static string FormatPort(ComposeValue port)
    {
        // These keys have no effect outside Swarm.
        Array.ForEach(["mode", "name", "app_protocol"], key => port[key].Skip());
        string address = port["host_ip"].Text is { Length: > 0 } given ? given : Local;
        string host = address.Contains(':') ? $"[{address}]" : address;
        string protocol = port["protocol"].Text is null or "tcp" ? "" : $"/{port["protocol"].Text}";
        return $"{host}:{port["published"].Text}:{port["target"].RequiredText}{protocol}";
    }

    /// <summary>The engines give some names a meaning of their own.</summary>
    private static string NameOf(ComposeValue network) =>
        network.Name is "default" or "host" or "none" or "bridge" or "private" or "podman" ? $"{network.Name}-net" : network.Name;
}
