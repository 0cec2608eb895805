using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet;

internal static class AdmissionRequests
{
    /// <summary>Returns the verdict of the rules, in a cluster without operations.</summary>
    public static Verdict Judge(this AdmissionRequest request, RegistrySnapshot snapshot) =>
        request.WhyMalformed() is { } malformed ? new(malformed) : AdmissionRules.Judge(request.ProposalOn(snapshot));
}
