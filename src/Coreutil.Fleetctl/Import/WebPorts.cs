namespace Coreutil.Fleetctl.Import;

/// <summary>Proposes the ingress for a published web port. The lines are comments, because only the user knows the host name.</summary>
internal static class WebPorts
{
    public static void ProposeRoute(ContainerText unit, ComposeValue service, ImportPlan plan)
    {
        var ports = Array.FindAll(service["ports"].Items, port => port["protocol"].Text is null or "tcp");
        foreach (var taken in ports.Where(port => port["published"].Text is "80" or "443"))
        {
            plan.Note(taken, "an ingress holds this port, so on its machine write Port= and Route= in place of PublishPort=");
        }

        if (Images.IsDatabase(service) || Array.Find(ports, IsForWeb) is not { } web || !int.TryParse(web["target"].Text, out int inner))
        {
            return;
        }

        plan.Note(web, "this seems to be a web port, so the file proposes Route= in a comment");
        string[] lines =
        [
            "To serve this through the ingress, replace its PublishPort= by these lines, with your host name:",
            $"Port={inner}",
            "Check=/",
            "Route=https://www.example.com",
            "Surge=true then releases without an outage, but runs two copies on the same volumes. That destroys a database in them.",
        ];
        Array.ForEach(lines, line => unit.AddLine("X-Fleet", $"# {line}"));
    }

    private static bool IsForWeb(ComposeValue port) =>
        port["app_protocol"].Text == "http" || IsUsual(port["target"].Text) || IsUsual(port["published"].Text);

    private static bool IsUsual(string? port) =>
        int.TryParse(port, out int number) && number is 80 or 3000 or 3001 or 4000 or 5000 or (>= 8000 and < 8100) or 8888 or 9000 or 9090;
}
