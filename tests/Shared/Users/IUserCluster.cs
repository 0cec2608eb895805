namespace Coreutil.Tests.Shared.Users;

/// <summary>All that the random user can do to a cluster, and see of it. Nothing here reads the registry's record of data.</summary>
internal interface IUserCluster
{
    /// <summary>The IDs of three machines. fleetctl calls the first one, so it stays on.</summary>
    IReadOnlyList<string> Machines { get; }

    /// <summary>The place for the user's files.</summary>
    string Folder { get; }

    /// <summary>The directory with a program for each <see cref="Behaviour"/>.</summary>
    string Programs { get; }

    /// <summary>The directory with the repositories of the backups.</summary>
    string Store => $"{Folder}/vault";

    bool HasContainers { get; }

    /// <summary>True if the machines come back after <c>fleetctl reboot</c>.</summary>
    bool CanReboot => false;

    /// <summary>True if a command can sleep between two of its requests.</summary>
    bool CanSleep => false;

    /// <summary>Runs fleetctl, and presses Ctrl-C after the timeout. Returns both of its outputs.</summary>
    Task<(int Exit, string Output)> FleetctlAsync(string line, TimeSpan timeout);

    /// <summary>Does the same, but lets fleetctl sleep before one of its requests. Only a simulation can choose that moment.</summary>
    Task<(int Exit, string Output)> FleetctlAsync(string line, TimeSpan timeout, (int Request, TimeSpan Time)? sleep) =>
        FleetctlAsync(line, timeout);

    Task PauseAsync(TimeSpan pause);

    Task CutPowerAsync(string machine);

    /// <summary>Returns when the machine is in the cluster again.</summary>
    Task BootAsync(string machine);

    Task<ListedUnit[]> ListUnitsAsync();

    /// <summary>Returns every start of a program so far, oldest first.</summary>
    ProgramStart[] ListStarts();

    /// <summary>Returns the serial numbers of the programs that get the requests for a host. 0 is an endpoint without a program.</summary>
    Task<int[]> VisitAsync(string host, bool hasPassword);
}
