using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Overview;

/// <summary>An application that a user has closed for maintenance.</summary>
public sealed record ClosedApp(string App, DateTimeOffset Since)
{
    public static ClosedApp[] Among(RegistrySnapshot snapshot) =>
    [
        .. from app in snapshot.Apps.Values
           where app.ClosedSince is not null && !AppRecords.HasEnded(app, snapshot)
           select new ClosedApp(app.Name, app.ClosedSince!.Value),
    ];
}
