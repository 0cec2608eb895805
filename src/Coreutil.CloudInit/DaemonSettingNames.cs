using System.Collections.Immutable;

namespace Coreutil.CloudInit;

/// <summary>The keys that the sections of the daemons may have, in lower case and with underscores.</summary>
public sealed record DaemonSettingNames(ImmutableArray<string> Etcd, ImmutableArray<string> Fleet);
