namespace Coreutil.Fleet.Registry;

public sealed partial class EtcdRegistry
{
    public GateStore Gate => new(keys, paths);
}

public static class RegistryGate
{
    extension(IRegistry registry)
    {
        public GateStore Gate => ((EtcdRegistry)registry).Gate;
    }
}
