using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

public static class AppRemoval
{
    /// <summary>
    /// Sorts the units of an application for their removal. A prefix with a password outlasts the route around it, which would get its
    /// requests. Templates go after their instances, so that a second attempt still finds the instances that a scale has made.
    /// </summary>
    public static (bool, bool) TurnOf(string unit, ApplicationSettings settings) =>
        (settings.Site.Password is not null, UnitName.IsTemplate(unit));
}
