namespace Coreutil.Fleet.Machines;

/// <summary>The units that a machine is ready to stop when it is cut off.</summary>
public enum FenceScope
{
    /// <summary>Its fleetd takes no such order from the engine.</summary>
    None,

    /// <summary>The deployed units that cannot bear a second copy.</summary>
    Deployed,

    /// <summary>All that another machine could take, because of <c>fence=true</c>.</summary>
    Movable,
}
