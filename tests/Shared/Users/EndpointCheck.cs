namespace Coreutil.Tests.Shared.Users;

/// <summary>Requests reach only healthy, current instances with that route, and reach one if there is one.</summary>
internal static class EndpointCheck
{
    public static string[] Hosts { get; } = ["shop.test", "blog.test"];

    public static async Task<List<string>> JudgeAsync(IUserCluster cluster, Sight sight)
    {
        var faults = new List<string>();
        foreach (string host in Hosts)
        {
            int[] fit = [.. sight.Running.Where(start => Serves(start, host, sight)).Select(start => start.Serial)];
            int[] reached = await cluster.VisitAsync(host, hasPassword: true);

            // A host that production does not use is free for a preview.
            bool isInUse = sight.Units.Any(unit => unit.Desired != "inactive" && unit.Text.Has(host));
            var guests = sight.Starts.Where(start => !isInUse && PreviewUser.Owns(start.Unit)).Select(start => start.Serial);
            faults.AddRange(reached.Except(fit).Except(guests).Select(serial => $"endpoint: {host} leads to #{serial}"));
            if (fit.Length > 0 && reached.Length == 0)
            {
                faults.Add($"endpoint: {host} does not lead to {sight[fit[0]]}");
            }

            int[] guarded = [.. fit.Where(serial => HasPassword(sight.Find(sight[serial].Unit)!))];
            int[] open = guarded.Length == 0 ? [] : await cluster.VisitAsync(host, hasPassword: false);
            faults.AddRange(open.Intersect(guarded).Select(serial => $"password: {host} leads to #{serial} without it"));
        }

        return faults;
    }

    public static bool HasPassword(ListedUnit unit) => unit.Text.Has($"RoutePassword={AppDesign.UsersSecret}");

    private static bool Serves(ProgramStart start, string host, Sight sight) => !start.Tag.IsFaulty
        && sight.Find(start.Unit) is { IsLaunched: true } unit
        && (unit.Tag, unit.Machine) == (start.Tag, start.Machine)
        && unit.Text.Has(host);
}
