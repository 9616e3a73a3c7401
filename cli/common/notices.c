/* SPDX-License-Identifier: MIT */
#include "common/notices.h"

/* ccache 4.7 overlooks a change of an embedded file, unless the source has the word __TIME__. */
const unsigned char notices[] = {
#embed "../../LICENSE" suffix(, )
#embed NOTICES suffix(, )
    0};
